"""Subscriptions whose reads are safe to cancel."""

import inspect
from collections.abc import Callable, Coroutine, Generator
from typing import Any, NoReturn

from .. import _arguments
from .._cluster import POLL_WAIT
from .._errors import InvalidArgument
from .._events import Event, Gap
from .._pages import Pages, log_gap
from .driver import Driver
from .tasks import Errand


class AsyncSubscription:
    """An async iterator that returns each stored event once, in its topic's order. It reads only while it is iterated.

    Canceling a read loses nothing, and the next read continues it. The iteration finishes after aclose, here or on the
    client, or after the end of all its topics.
    """

    def __init__(self, driver: Driver, pages: Pages, on_gap: Callable[[Gap], object] | None) -> None:
        self._driver = driver
        self._pages = pages
        self._on_gap = on_gap or log_gap
        self._advancing = Errand(driver.tasks, self._advance)

    @property
    def cursor(self) -> str:
        """The position after the last event that was returned. As after, it continues this subscription."""
        return self._pages.cursor

    async def aclose(self) -> None:
        """Finishes the iteration, also if another task is waiting for an event."""
        await self._advancing.close()

    async def __aenter__(self) -> "AsyncSubscription":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __aiter__(self) -> "AsyncSubscription":
        return self

    async def __anext__(self) -> Event:
        while not (self._advancing.closed or self._driver.tasks.closed):
            event = self._pages.take()
            if event:
                return event  # without an await since take, so the caller cannot have been canceled in between
            if self._pages.finished:
                break
            await self._advancing.wait()
            self._advancing.collect()
        raise StopAsyncIteration

    def __iter__(self) -> NoReturn:
        raise InvalidArgument('iterate over an AsyncSubscription with "async for"')

    def _advance(self) -> Coroutine[Any, Any, None]:
        gap = self._pages.gap()
        return self._report(gap) if gap else self._driver.run(self._pages.poll(POLL_WAIT))

    async def _report(self, gap: Gap) -> None:
        result = self._on_gap(gap)
        _arguments.check_awaited("on_gap", await result if inspect.isawaitable(result) else result)
        self._pages.pass_gap()


class Subscribing(Coroutine[Any, Any, AsyncSubscription]):
    """The coroutine of subscribe, which names the mistake if it is used as the subscription."""

    def __init__(self, work: Coroutine[Any, Any, AsyncSubscription]) -> None:
        self._work = work

    def __await__(self) -> Generator[Any, None, AsyncSubscription]:
        return self._work.__await__()

    def send(self, value: Any, /) -> Any:
        return self._work.send(value)

    def throw(self, *error: Any) -> Any:
        return self._work.throw(*error)

    def close(self) -> None:
        self._work.close()

    def _refuse(self, *_: object) -> NoReturn:
        self.close()  # or Python warns a second time
        raise InvalidArgument('"await" is missing: write "await client.subscribe(...)" to get the subscription')

    __aiter__ = __anext__ = __aenter__ = __aexit__ = __iter__ = _refuse
