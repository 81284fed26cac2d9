"""Subscriptions, which read by long polling."""

from collections.abc import Callable
from contextlib import suppress

from . import _arguments
from ._blocking import Canceled, Driver
from ._cluster import POLL_WAIT
from ._events import Event, Gap
from ._http import Cancel
from ._pages import Pages, log_gap


class Subscription:
    """An iterator that returns each stored event once, in its topic's order. It reads only while it is iterated.

    It finishes after close, or after the end of all its topics. One thread at a time may iterate; any may close it.
    """

    def __init__(self, driver: Driver, pages: Pages, on_gap: Callable[[Gap], object] | None) -> None:
        self._driver = driver
        self._pages = pages
        self._on_gap = on_gap or log_gap
        self._closed = Cancel()
        driver.run(pages.start())

    @property
    def cursor(self) -> str:
        """The position after the last event that was returned. As after, it continues this subscription."""
        return self._pages.cursor

    def close(self) -> None:
        """Finishes the iteration, also if another thread is waiting for an event."""
        self._closed.set()

    def __enter__(self) -> "Subscription":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> "Subscription":
        return self

    def __next__(self) -> Event:
        while not self._closed.is_set() and not self._pages.finished:
            event = self._pages.take()
            if event:
                return event
            if gap := self._pages.gap():
                _arguments.check_finished("on_gap", self._on_gap(gap))
                self._pages.pass_gap()
            else:
                with suppress(Canceled):
                    self._driver.run(self._pages.poll(POLL_WAIT), self._closed)
        raise StopIteration
