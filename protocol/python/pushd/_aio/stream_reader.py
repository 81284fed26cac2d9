"""The reader behind AsyncClient.read_stream."""

from typing import NoReturn

from .. import _arguments
from .._cluster import POLL_WAIT, Cluster
from .._errors import Error, InvalidArgument
from .._events import Event
from .._pages import EVERY_TYPE, Pages
from .._streams import Outcome, Transcript, beginning, last_events
from .driver import Driver
from .tasks import Errand, join, stop


class StreamReader:
    """An async iterator over the text of a stream. Unlike a generator, it continues after a read that was canceled."""

    def __init__(self, driver: Driver, cluster: Cluster, topic: str, silence: float) -> None:
        self._driver, self._cluster, self._silence = driver, cluster, silence
        self._topic = _arguments.topic(topic)
        self._pages = Pages(cluster, self._topic, "earliest", EVERY_TYPE)
        self._transcript = Transcript(self._topic)
        self._fetching = Errand(driver.tasks, self._fetch)
        self._found = False  # until then, the pending events may be of a replaced attempt
        self._failure: Error | None = None  # of the stream itself, so every later read raises it

    @property
    def outcome(self) -> Outcome | None:
        """How the stream has ended, once all of its text was read. It stays None after a failure."""
        return self._transcript.outcome

    async def aclose(self) -> None:
        """Finishes the iteration, also if another task is waiting for text. The stream's writer continues."""
        await self._fetching.close()

    async def __aenter__(self) -> "StreamReader":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __aiter__(self) -> "StreamReader":
        return self

    async def __anext__(self) -> str:
        while not self._fetching.closed and not self._transcript.outcome:
            self._driver.tasks.check_open()
            if self._failure:
                raise self._failure
            if self._found and self._pages.pending:
                text = self._take()
                if text:
                    return text
            elif self._found and self._pages.ended:
                raise self._transcript.gone()
            else:
                await self._fetching.wait()
                self._fetching.collect()
        raise StopAsyncIteration

    def __iter__(self) -> NoReturn:
        raise InvalidArgument('iterate over read_stream with "async for"')

    def _take(self) -> str:
        try:
            return self._transcript.read(self._pages.pending.pop())
        except Error as error:
            self._failure = error
            raise

    async def _fetch(self) -> None:
        if self._found:
            await self._poll_in_time()
        else:
            await self._find_beginning()
            self._found = True

    async def _poll_in_time(self) -> None:
        polling = self._driver.tasks.spawn(self._poll())
        try:
            if not await join(polling, self._silence):
                detail = f"the stream {self._topic} was silent for {self._silence:g} s; its writer may have crashed"
                raise Error("stream_stalled", detail, 504)
            polling.result()
        finally:
            await stop(polling)

    async def _find_beginning(self) -> None:
        tail, ended = await self._driver.run(last_events(self._cluster, self._topic, 2))  # an end's id has no number
        if not tail and not ended:
            raise Error("no_such_topic", f"there is no stream {self._topic}", 404)
        await self._poll_in_time()
        head = [item for item in reversed(self._pages.pending) if isinstance(item, Event) and item.offset]
        restart = await self._driver.run(beginning(self._cluster, self._topic, head, tail))
        if not restart:
            return
        self._transcript = Transcript(self._topic, restart.offset, head[0] if head else None)
        if any((event.epoch, event.offset) == (restart.epoch, restart.offset) for event in head):
            self._pages.pending = [event for event in reversed(head) if event.offset > restart.offset]
        else:
            self._pages = Pages(self._cluster, self._topic, restart.cursor, EVERY_TYPE)

    async def _poll(self) -> None:
        """Returns at any event, such as a heartbeat."""
        while not self._pages.pending and not self._pages.ended:
            await self._driver.run(self._pages.poll(POLL_WAIT))
