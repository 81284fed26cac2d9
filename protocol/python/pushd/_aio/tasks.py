"""The tasks of one client, and ways to wait for them that never lose a result or a cancellation.

asyncio.wait_for can lose either before Python 3.12, so nothing here uses it.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from .._errors import Error, InvalidArgument

CLEANUP_SECONDS = 5.0  # for which an interrupted call waits for its last requests

T = TypeVar("T")


class Tasks:
    """Owns every task of a client, so that none outlives it. It belongs to the first event loop that uses it."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self.running: set[asyncio.Task[Any]] = set()
        self.closed = False

    def check_loop(self) -> None:
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop:
            raise InvalidArgument(
                "this AsyncClient belongs to another event loop; create one for each loop, such as in each asyncio.run"
            )

    def check_open(self) -> None:
        self.check_loop()
        if self.closed:
            raise Error("closed", "the client is closed", 400)

    def spawn(self, work: Coroutine[Any, Any, T], kind: type[asyncio.Task[T]] = asyncio.Task) -> asyncio.Task[T]:
        task = kind(work, name="pushd")  # an eager task factory would start it before it is tracked
        self.running.add(task)
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self.running.discard(task)
        if not task.cancelled():
            task.exception()  # it is for the caller, which may have been canceled


class Signal:
    """Wakes the one task that waits for it. That task checks its condition before and after each wait."""

    _woken: asyncio.Future[None] | None = None

    def notify(self, *_: object) -> None:
        if self._woken and not self._woken.done():
            self._woken.set_result(None)

    async def wait(self, timeout: float = math.inf) -> None:
        loop = asyncio.get_running_loop()
        self._woken = loop.create_future()
        timer = loop.call_later(timeout, self.notify) if timeout < math.inf else None
        try:
            await self._woken
        finally:
            if timer:
                timer.cancel()


class Errand:
    """Work that continues when the read that waits for it is canceled. The next read waits for the same work."""

    def __init__(self, tasks: Tasks, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._tasks, self._work = tasks, work
        self._task: asyncio.Task[None] | None = None
        self.closed = False

    def wait(self) -> Awaitable[object]:
        """Starts the work unless it has been started, and waits for it. Call collect afterwards."""
        self._tasks.check_loop()
        self._task = self._task or self._tasks.spawn(self._work())
        return join(self._task)

    def collect(self) -> None:
        """Raises the error of the finished work, for only one of the reads that have waited for it."""
        task = self._task
        if task and task.done():
            self._task = None
            if not self.closed and not self._tasks.closed:
                task.result()

    async def close(self) -> None:
        self._tasks.check_loop()
        self.closed = True
        if self._task and self._task is not asyncio.current_task():
            await stop(self._task)


class _Join(asyncio.Future[bool]):
    """A future takes far less memory than a coroutine, and each waiting subscription has one."""

    def __init__(self, task: asyncio.Task[Any], timeout: float) -> None:
        super().__init__()
        self._task = task
        self._timer = self.get_loop().call_later(timeout, self._wake) if timeout < math.inf else None
        task.add_done_callback(self._wake)
        if task.done():
            self._wake()

    def cancel(self, msg: Any = None) -> bool:
        self._detach()
        return super().cancel(msg)

    def _wake(self, _: object = None) -> None:
        self._detach()
        if not self.done():
            self.set_result(self._task.done())

    def _detach(self) -> None:
        self._task.remove_done_callback(self._wake)
        if self._timer:
            self._timer.cancel()


def join(task: asyncio.Task[Any], timeout: float = math.inf) -> Awaitable[bool]:
    """Returns whether the task has finished. Neither a timeout nor a cancellation of the caller affects the task."""
    return _Join(task, timeout)


async def stop(task: asyncio.Task[Any]) -> None:
    task.cancel()
    await join(task)
