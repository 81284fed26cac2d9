"""The writer behind AsyncClient.write_stream.

One task reads the source, one watches for a stop or a restart, and one sends. Whatever ends the stream cancels only the
first, so no request is cut off and the sender always knows what is stored.
"""

import asyncio
import inspect
from collections.abc import AsyncIterable

from .._cluster import POLL_WAIT, log
from .._errors import Error
from .._pages import Pages
from .._streams import Outbox, Outcome, is_restart, restarted
from .driver import Driver
from .tasks import CLEANUP_SECONDS, Signal, join, stop


class StreamWriter:
    """One call of AsyncClient.write_stream."""

    def __init__(self, driver: Driver, outbox: Outbox, chunks: AsyncIterable[str]) -> None:
        self._driver, self._outbox, self._chunks = driver, outbox, chunks
        self._copying: asyncio.Task[None] | None = None  # while it reads the source
        self._reading = True  # more chunks may come
        self._stopped = False  # someone else has ended the topic
        self._replaced = False  # another writer has restarted the stream
        self._failure: BaseException | None = None
        self._changed, self._acknowledged = Signal(), Signal()
        self.task = driver.tasks.spawn(self._write())

    async def result(self) -> Outcome:
        try:
            await join(self.task)
        except asyncio.CancelledError:
            await self.finish()
            raise
        if self.task.cancelled():
            self._driver.tasks.check_open()  # otherwise the source has raised the cancellation
        return self.task.result()

    async def finish(self) -> None:
        """Fails the stream, or this attempt at it. During an outage, that continues in the background."""
        self._halt(Error("closed", f"the client was closed while it wrote the stream {self._outbox.topic}", 400))
        await join(self.task, CLEANUP_SECONDS)

    async def _write(self) -> Outcome:
        ending = await self._driver.run(self._outbox.claim())
        if not isinstance(ending, Pages):
            await _close(self._chunks)
            return ending
        copying = self._driver.tasks.spawn(self._copy())
        watching = self._driver.tasks.spawn(self._watch(ending))
        try:
            await self._send()
            return await self._end()
        finally:
            await stop(watching)
            await join(copying)  # which closes the source

    async def _copy(self) -> None:
        iterator = None
        try:
            self._copying = asyncio.current_task()
            iterator = aiter(self._chunks)
            while self._reading:
                if self._outbox.full:
                    await self._acknowledged.wait()
                    continue
                chunk = await anext(iterator)
                due = self._outbox.empty
                if self._reading:  # the source may have suppressed its cancellation
                    self._outbox.add(chunk)
                if due or self._outbox.full:
                    self._changed.notify()
        except StopAsyncIteration:
            pass
        except BaseException as error:  # noqa: BLE001 - _end raises it
            if self._reading:
                self._failure = error
            elif isinstance(error, Exception):
                log.warning("the source of the stream %s failed while it stopped", self._outbox.topic, exc_info=error)
        finally:
            self._copying = None
            self._halt()
            await _close(iterator)
            if self._chunks is not iterator:
                await _close(self._chunks)

    async def _watch(self, ending: Pages) -> None:
        """A silent source publishes nothing, so only a subscription notices a stop or a restart at once."""
        try:
            while not ending.ended and not self._replaced:
                ending.pending.clear()
                await self._driver.run(ending.poll(POLL_WAIT))
                self._replaced = any(map(is_restart, ending.pending))
        except Error as error:
            log.warning("the stream %s notices a stop only when it publishes: %s", self._outbox.topic, error)
            return
        self._stopped |= ending.ended
        self._halt(restarted(self._outbox.topic) if self._replaced else None)

    async def _send(self) -> None:
        """Sends until nothing is left. What preceded a failure of the source is kept."""
        try:
            while not self._stopped and not self._replaced and (self._reading or not self._outbox.empty):
                if self._reading and (delay := self._outbox.seconds_until_due()) > 0:
                    await self._changed.wait(delay)
                else:
                    await self._driver.run(self._outbox.send())
                    self._acknowledged.notify()
        except Error as error:
            self._stopped |= error.code == "topic_ended"
            self._halt(None if self._stopped else error)
        except asyncio.CancelledError as cancellation:  # of all tasks, as when asyncio.run ends
            self._halt(cancellation)

    async def _end(self) -> Outcome:
        if self._failure is None:
            return await self._driver.run(self._outbox.outcome() if self._stopped else self._outbox.complete())
        try:
            if not self._replaced:
                await self._driver.run(self._outbox.fail())
        except Error as error:
            if error.code != "stream_restarted":
                log.warning("the stream %s could not be ended: %s", self._outbox.topic, error)
        raise self._failure

    def _halt(self, failure: BaseException | None = None) -> None:
        """Stops reading the source."""
        if self._failure is None:
            self._failure = failure
        if self._reading and self._copying:
            self._copying.cancel()
        self._reading = False
        self._changed.notify()


async def _close(source: object) -> None:
    """Closes an async generator, or the stream of a model's SDK, whose method may be named close."""
    close = getattr(source, "aclose", None) or getattr(source, "close", None)
    try:
        if callable(close) and inspect.isawaitable(closing := close()):
            await closing
    except Exception:  # noqa: BLE001 - the outcome of the stream stands
        log.warning("the source of a stream failed while it closed", exc_info=True)
