"""Subscriptions, which read by long polling."""

import time
from collections import deque
from collections.abc import Callable
from typing import Any
from urllib.parse import urlencode

from . import _arguments
from ._cluster import POLL_WAIT, Canceled, Cluster, log, pace_empty_poll
from ._events import Event, Gap, event_fields, read_gaps
from ._http import Cancel, Request

PAGE_EVENTS = 1000


class Subscription:
    """An iterator that returns each stored event once, in its topic's order. It reads only while it is iterated.

    It finishes after close, or after the end of all its topics. One thread at a time may iterate; any may close it.
    """

    def __init__(self, cluster: Cluster, topics: list[str], after: str, on_gap: Callable[[Gap], object] | None) -> None:
        self._cluster = cluster
        self._topics = topics
        self._on_gap = on_gap
        self._closed = Cancel()
        self._pending: deque[Event | Gap] = deque()
        self._cursor = after
        self._page_cursor = after  # follows the pending events
        self._ended = False
        self._poll(first=True)  # turns "latest" into a cursor, so that no event published from now on is missed

    @property
    def cursor(self) -> str:
        """The position after the last event that was returned. As after, it continues this subscription."""
        return self._cursor if self._pending else self._page_cursor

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
        while not self._closed.is_set() and (self._pending or not self._ended):
            if not self._pending:
                self._poll()
            elif isinstance(item := self._pending[0], Event):
                self._cursor = item.cursor or self._cursor
                self._pending.popleft()
                return item
            else:
                self._report(item)
                self._pending.popleft()  # only now, so that the cursor stays before a gap whose callback raised
        raise StopIteration

    def _report(self, gap: Gap) -> None:
        if self._on_gap:
            _arguments.check_finished("on_gap", self._on_gap(gap))
        else:
            log.warning("events are missing; pass on_gap to handle this gap: %s", gap)

    def _poll(self, first: bool = False) -> None:
        def request(failures: int) -> Request:
            wait = 0 if first or failures else POLL_WAIT  # without a wait, a silent node is left soon
            query = {"topic": self._topics, "after": self._page_cursor, "deletions": 1, "limit": PAGE_EVENTS}
            return Request("GET", f"/v1/events?{urlencode(query, doseq=True)}&wait={wait:g}s", wait=wait)

        began = time.monotonic()
        try:
            items, cursor, self._ended = self._cluster.call(
                request, _read_page, cancel=self._closed, proven=not first, subscribing=True
            )
        except Canceled:
            return
        self._pending.extend(items)
        self._cursor, self._page_cursor = self._page_cursor, cursor
        if not items and not first:
            pace_empty_poll(began, self._closed)


def _read_page(page: Any) -> tuple[list[Event | Gap], str, bool]:
    events = [Event(**event_fields(envelope)) for envelope in page["events"]]
    return [*read_gaps(page), *events], page["cursor"], page.get("ended", False)
