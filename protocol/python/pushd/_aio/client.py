"""The methods of AsyncClient, each of which checks its arguments before it sends anything."""

import asyncio
import ssl
from collections.abc import AsyncIterable, Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, NoReturn, TypeVar, overload
from uuid import UUID

from .. import _arguments, _calls
from .._cluster import Cluster
from .._erase import Erasable, erase
from .._errors import InvalidArgument
from .._events import Gap, LeasedEvent, Published, Scheduled
from .._leases import Flag, read_options
from .._pages import Pages
from .._route import routes
from .._streams import Outbox, Outcome, RestartingOutbox
from .driver import Driver
from .stream_reader import StreamReader
from .stream_writer import StreamWriter
from .subscription import AsyncSubscription, Subscribing
from .worker import Worker

Job = TypeVar("Job", Worker, StreamWriter)


class AsyncClient:
    """A client of one cluster for asyncio. It needs the extra pushd[asyncio], and takes the arguments of Client.

    It belongs to the first event loop that uses it. The token function runs on that loop, and may be async.
    """

    def __init__(
        self,
        url: str | Iterable[str],
        token: str | Callable[[], str | Awaitable[str]] | None = None,
        *,
        max_wait: float | timedelta = 30,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        nodes = routes(url, ssl_context)
        self._cluster = Cluster([node.url for node in nodes], _arguments.seconds("max_wait", max_wait))
        self._driver = Driver(nodes, token)
        self._workers: set[Worker] = set()
        self._writers: set[StreamWriter] = set()

    @overload
    async def publish(
        self,
        topic: str,
        data: object,
        *,
        type: str | None = None,
        id: str | int | UUID | None = None,
        headers: Mapping[str, str | int | UUID | None] | None = None,
        delay: None = None,
        publish_at: None = None,
        schedule_key: None = None,
    ) -> Published: ...

    @overload
    async def publish(
        self,
        topic: str,
        data: object,
        *,
        type: str | None = None,
        id: str | int | UUID | None = None,
        headers: Mapping[str, str | int | UUID | None] | None = None,
        delay: float | timedelta,
        publish_at: None = None,
        schedule_key: str | int | UUID | None = None,
    ) -> Scheduled: ...

    @overload
    async def publish(
        self,
        topic: str,
        data: object,
        *,
        type: str | None = None,
        id: str | int | UUID | None = None,
        headers: Mapping[str, str | int | UUID | None] | None = None,
        delay: None = None,
        publish_at: datetime,
        schedule_key: str | int | UUID | None = None,
    ) -> Scheduled: ...

    @overload
    async def publish(
        self,
        topic: str,
        data: object,
        *,
        type: str | None = None,
        id: str | int | UUID | None = None,
        headers: Mapping[str, str | int | UUID | None] | None = None,
        delay: float | timedelta | None = None,
        publish_at: datetime | None = None,
        schedule_key: str | int | UUID | None = None,
    ) -> Published | Scheduled: ...

    async def publish(
        self,
        topic: str,
        data: object,
        *,
        type: str | None = None,
        id: str | int | UUID | None = None,
        headers: Mapping[str, str | int | UUID | None] | None = None,
        delay: float | timedelta | None = None,
        publish_at: datetime | None = None,
        schedule_key: str | int | UUID | None = None,
    ) -> Published | Scheduled:
        """Stores or schedules an event, as Client.publish does. After a cancellation, the event may be stored."""
        schedule = _arguments.schedule_parameters(delay, publish_at, schedule_key)
        return await self._driver.run(_calls.publish(self._cluster, topic, data, type, id, headers, schedule))

    async def end(self, topic: str, data: object = None) -> Published:
        """Ends a topic, as Client.end does. With the data "stopped", it stops a stream."""
        return await self._driver.run(_calls.end(self._cluster, topic, data))

    async def erase(self, events: Erasable | Sequence[Erasable]) -> None:
        """Erases events of one topic, as Client.erase does. After a cancellation, they may be erased."""
        await self._driver.run(erase(self._cluster, events))

    async def cancel_scheduled(self, topic: str, key: str | int | UUID) -> bool:
        """Cancels a scheduled event, as Client.cancel_scheduled does. Returns whether it was pending."""
        return await self._driver.run(_calls.cancel_scheduled(self._cluster, topic, key))

    def subscribe(
        self,
        topics: str | Iterable[str],
        *,
        after: str | int | datetime | None = None,
        types: str | Iterable[str] | None = None,
        on_gap: Callable[[Gap], object] | None = None,
    ) -> Coroutine[Any, Any, AsyncSubscription]:
        """Subscribes as Client.subscribe does; await it. on_gap may be async."""

        async def subscribe() -> AsyncSubscription:
            pages = Pages(self._cluster, topics, after, types)
            if on_gap is not None:
                _arguments.check_callback("on_gap", on_gap, "gap")
            await self._driver.run(pages.start())
            return AsyncSubscription(self._driver, pages, on_gap)

        return Subscribing(subscribe())

    async def consume(
        self,
        name: str,
        handler: Callable[[LeasedEvent], Awaitable[object]],
        *,
        concurrency: int = 1,
        timeout: float | timedelta | None = None,
        stop: Flag | None = None,
    ) -> None:
        """Runs an async handler for the events of a consumer, up to concurrency at once, and extends their leases.

        Returning acknowledges the event. Raising fails the attempt; see also Retry and DeadLetter. A handler is
        canceled when it has run for timeout seconds, which fails the attempt, or has lost its lease.

        It runs until it is canceled, the Event stop is set, the client closes, or a permanent Error occurs, and then
        until the running handlers have finished. A second cancellation cancels them, and releases their events.
        """
        options = read_options(name, concurrency, timeout, stop)
        _arguments.check_async("handler", handler, "event")
        self._driver.tasks.check_open()
        await _track(self._workers, Worker(self._driver, self._cluster, handler, options)).result()

    async def write_stream(self, topic: str, chunks: AsyncIterable[str], *, restart: bool = False) -> Outcome:
        """Stores the strings of chunks as a resumable stream, and closes chunks. It may join or split them.

        It returns "stopped" if someone else ends the topic. If chunks raises or the task is canceled, it ends the
        topic with "failed", and raises. If the topic has events, it raises stream_exists and leaves chunks alone.
        It needs the permissions pub, sub, hist and end.

        With restart, it replaces the text of an open topic, whose earlier writer raises stream_restarted, and a
        failure leaves the topic open. If the topic has ended, it returns that outcome without reading chunks, or
        raises stream_exists if that is "failed".
        """
        if not isinstance(restart, bool):
            raise InvalidArgument(f"restart must be True or False, not {_arguments.describe(restart)}")
        outbox = (RestartingOutbox if restart else Outbox)(self._cluster, topic)
        if not isinstance(chunks, AsyncIterable):
            raise InvalidArgument(f"chunks must be an async iterable of str, not {_arguments.describe(chunks)}")
        self._driver.tasks.check_open()
        return await _track(self._writers, StreamWriter(self._driver, outbox, chunks)).result()

    def read_stream(self, topic: str, *, silence: float | timedelta = 120) -> StreamReader:
        """Iterates over the text of a stream's last attempt, also after its end. Canceling a read loses nothing.

        A read raises no_such_topic for an unknown stream, stream_failed if its writer failed, events_gone if a part
        has expired, and stream_stalled after silence seconds without a chunk or a heartbeat. At stream_restarted,
        discard the text and call read_stream again. After the last text, outcome is "complete" or "stopped".
        """
        return StreamReader(self._driver, self._cluster, topic, _arguments.seconds("silence", silence))

    async def request(
        self,
        path: str,
        *,
        method: str = "GET",
        body: object = None,
        headers: Mapping[str, str] | None = None,
        timeout: float | timedelta | None = None,
    ) -> Any:
        """Makes any request of the HTTP API, as Client.request does."""
        return await self._driver.run(_calls.request(self._cluster, path, method, body, headers, timeout))

    async def aclose(self) -> None:
        """Waits for running handlers, fails unfinished streams, finishes subscriptions and closes all connections.

        Other calls raise the Error closed. Canceling aclose cancels the handlers.
        """
        tasks = self._driver.tasks
        tasks.check_loop()
        if asyncio.current_task() in tasks.running:
            raise InvalidArgument("aclose waits for handlers and callbacks, so they cannot call it")
        try:
            await _finish(self._workers)  # first, because their handlers may use the client
        finally:
            try:
                await _finish(self._writers)
            finally:
                await self._driver.close()

    async def __aenter__(self) -> "AsyncClient":
        self._driver.tasks.check_open()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __enter__(self, *_: object) -> NoReturn:
        raise InvalidArgument('use an AsyncClient with "async with"')

    __exit__ = __enter__


def _track(jobs: set[Job], job: Job) -> Job:
    jobs.add(job)
    job.task.add_done_callback(lambda _: jobs.discard(job))
    return job


async def _finish(jobs: set[Job]) -> None:
    await asyncio.gather(*(job.finish() for job in jobs), return_exceptions=True)
