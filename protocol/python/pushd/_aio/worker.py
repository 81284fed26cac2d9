"""The worker behind AsyncClient.consume.

One task pulls. Each event has a task that keeps its lease and stores its result, and another that runs its handler.
"""

import asyncio
import inspect
import math
import time
from collections.abc import Awaitable, Callable

from .. import _arguments
from .._cluster import POLL_WAIT, Cluster, log
from .._errors import InvalidArgument
from .._events import LeasedEvent
from .._leases import PULL_GRACE_SECONDS, SETTLE_SECONDS, STOP_CHECK_SECONDS, Consumer, Lease, Options
from .driver import Driver
from .tasks import CLEANUP_SECONDS, Signal, join, stop


class Worker:
    """One call of AsyncClient.consume."""

    def __init__(
        self, driver: Driver, cluster: Cluster, handler: Callable[[LeasedEvent], Awaitable[object]], options: Options
    ) -> None:
        self._driver, self._handler, self._options = driver, handler, options
        self._consumer = Consumer(cluster, options, POLL_WAIT, SETTLE_SECONDS)
        self._busy: set[asyncio.Task[None]] = set()  # a task per event that is running or being settled
        self._handlers: set[asyncio.Task[BaseException | None]] = set()
        self._interrupted: set[asyncio.Task[BaseException | None]] = set()  # their events are released
        self._patience = math.inf  # seconds for which finish waits
        self._slot_freed, self._stopping = Signal(), Signal()
        self.task = driver.tasks.spawn(self._work())

    async def result(self) -> None:
        try:
            await join(self.task)
        except asyncio.CancelledError:
            await self.finish()
            raise
        if self._consumer.failure:
            raise self._consumer.failure

    def _stop(self) -> None:
        self._consumer.stopping = True
        self._slot_freed.notify()
        self._stopping.notify()

    async def finish(self) -> None:
        """Stops pulling, and waits for the running handlers. If it is canceled, it cancels them."""
        self._stop()
        try:
            await join(self.task, self._patience)
        except asyncio.CancelledError:
            self._patience = CLEANUP_SECONDS
            for handler in self._handlers:
                self._interrupt(handler)
            await join(self.task, self._patience)
            raise

    async def _work(self) -> None:
        pulling = self._driver.tasks.spawn(self._pull_until_stopped())
        pulling.add_done_callback(lambda _: self._stop())
        try:
            while not self._consumer.stopped:
                await self._stopping.wait(math.inf if self._options.stop is None else STOP_CHECK_SECONDS)
            self._stop()
            await join(pulling, PULL_GRACE_SECONDS)
        finally:
            await stop(pulling)
            if self._busy:
                await asyncio.wait(self._busy)

    async def _pull_until_stopped(self) -> None:
        try:
            while not self._consumer.stopped:
                free = self._options.concurrency - len(self._busy)
                if free <= 0:
                    await self._slot_freed.wait()
                    continue
                for lease in await self._driver.run(self._consumer.pull(free)):
                    processing = self._driver.tasks.spawn(self._process(lease))
                    self._busy.add(processing)
                    processing.add_done_callback(self._free_slot)
        except Exception as error:  # noqa: BLE001 - result raises it
            self._consumer.failure = error

    def _free_slot(self, processing: asyncio.Task[None]) -> None:
        self._busy.discard(processing)
        self._slot_freed.notify()

    async def _process(self, lease: Lease) -> None:
        admitted = await self._driver.run(self._consumer.admit(lease))
        if not admitted:
            return
        self._consumer.begin(lease)
        handler = self._driver.tasks.spawn(self._handle(lease.event))
        self._handlers.add(handler)
        try:
            failure = await self._supervise(lease, handler)
            released = handler in self._interrupted
            await self._driver.run(self._consumer.release(lease) if released else self._consumer.finish(lease, failure))
            while not await join(handler, lease.seconds):
                log.warning("%s: the handler ignores its cancellation, and keeps its slot", self._consumer.where(lease))
        finally:
            self._handlers.discard(handler)
            self._interrupted.discard(handler)

    async def _supervise(self, lease: Lease, handler: asyncio.Task[BaseException | None]) -> BaseException | None:
        """Keeps the handler's lease, and returns its failure, if any. One that was canceled has always failed."""
        try:
            while not lease.abort and not await self._watch(lease, handler):
                await self._driver.run(self._consumer.keep(lease))
        except asyncio.CancelledError as cancellation:  # of all tasks, as when asyncio.run ends
            self._interrupt(handler)
            self._stop()
            if not handler.done():
                return cancellation
        if not handler.done():
            handler.cancel()
            return lease.abort
        try:
            return handler.result()
        except BaseException as error:  # noqa: BLE001 - also a cancellation that came from inside the handler
            return error

    async def _watch(self, lease: Lease, handler: asyncio.Task[BaseException | None]) -> bool:
        """Waits until the handler has finished or the lease needs attention, and returns which."""
        timeout = lease.seconds_until_due()
        due = time.monotonic() + max(timeout, 0)
        finished = await join(handler, timeout)
        if (late := time.monotonic() - due) > lease.seconds * 2 / 3:
            log.warning(
                "%s: the event loop was blocked for at least %.1f s, so the lease has expired; "
                "move blocking calls out of handlers with asyncio.to_thread",
                self._consumer.where(lease),
                late,
            )
        return finished

    async def _handle(self, event: LeasedEvent) -> BaseException | None:
        try:
            work = self._handler(event)
            if not inspect.isawaitable(work):
                raise self._refuse_blocking()
            _arguments.check_awaited("handler", await work)
        except SystemExit as error:  # it only fails the attempt, but would stop the loop if it left the task
            return error
        return None

    def _refuse_blocking(self) -> InvalidArgument:
        """Stops the worker before a lambda that blocks can fail every event."""
        error = self._consumer.failure = _arguments.not_async("handler")
        self._stop()
        return error

    def _interrupt(self, handler: asyncio.Task[BaseException | None]) -> None:
        if not handler.done() or handler.cancelled():
            self._interrupted.add(handler)
            handler.cancel()
