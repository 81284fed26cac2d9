"""The rules of a subscription, for both clients: what is polled, and what a page means for the cursor."""

import time
from functools import partial
from typing import Any
from urllib.parse import quote_plus, urlencode

from . import _arguments
from ._cluster import Cluster, log, pace_empty_poll
from ._errors import InvalidArgument
from ._events import ERASED_TYPE, Event, Gap, read_event, read_gaps
from ._steps import Request, Steps

PAGE_EVENTS = 1000
EVERY_TYPE = ("*", ERASED_TYPE)  # also selects the placeholders of erased events
PLACEHOLDER_TERMS = frozenset((ERASED_TYPE, "pushd.*", "pushd.**"))  # a bare wildcard does not ask for them


class Pages:
    """A position in some topics, and the events and gaps that were read but not yet passed to the application."""

    def __init__(self, cluster: Cluster, topics: object, after: object, types: object = None) -> None:
        names = [_arguments.topic(name, _arguments.PATTERN) for name in _arguments.texts("topic", topics)]
        if not names:
            raise InvalidArgument("topics must have at least one topic or pattern", "bad_topic")
        self._cluster = cluster
        terms = [] if types is None else _arguments.texts("types", types)
        self._query = urlencode({"topic": names, "type": terms}, doseq=True)
        self._skips_placeholders = PLACEHOLDER_TERMS.isdisjoint(terms)
        self._cursor = _arguments.start_position(after)
        self._page_cursor = self._cursor  # follows the pending items
        self.ended = False  # no page follows
        self.pending: list[Event | Gap] = []  # the next item comes last; an empty deque takes a kilobyte

    @property
    def cursor(self) -> str:
        return self._cursor if self.pending else self._page_cursor

    @property
    def finished(self) -> bool:
        return self.ended and not self.pending

    def take(self) -> Event | None:
        """Removes and returns the next item if it is an event."""
        if not self.pending or not isinstance(event := self.pending[-1], Event):
            return None
        self._cursor = event.cursor or self._cursor
        self.pending.pop()
        return event

    def gap(self) -> Gap | None:
        """Returns the next item if it is a gap. The cursor stays before it until pass_gap, in case on_gap raises."""
        return item if self.pending and isinstance(item := self.pending[-1], Gap) else None

    def pass_gap(self) -> None:
        self.pending.pop()

    def start(self) -> Steps[None]:
        """Turns "latest" into a cursor, so that no event published from now on is missed."""
        return self.poll(0, first=True)

    def poll(self, wait: float, first: bool = False) -> Steps[None]:
        """Reads the next page. Nothing may be pending."""
        began, request = time.monotonic(), partial(self._request, wait)
        items, cursor, self.ended = yield from self._cluster.call(
            request, _read_page, proven=not first, subscribing=True
        )
        self.pending = [item for item in reversed(items) if not self._skips(item)]
        self._cursor, self._page_cursor = self._page_cursor, cursor
        if not items and not first:
            yield pace_empty_poll(began)

    def _skips(self, item: Event | Gap) -> bool:
        return self._skips_placeholders and isinstance(item, Event) and item.type == ERASED_TYPE

    def _request(self, longest_wait: float, failures: int) -> Request:
        wait = 0 if failures else longest_wait  # without a wait, a silent node is left soon
        query = f"{self._query}&after={quote_plus(self._page_cursor)}&deletions=1&limit={PAGE_EVENTS}"
        return Request("GET", f"/v1/events?{query}&wait={wait:g}s", wait=wait)


def log_gap(gap: Gap) -> None:
    """Stands in for on_gap."""
    log.warning("events are missing; pass on_gap to handle this gap: %s", gap)


def _read_page(page: Any) -> tuple[list[Event | Gap], str, bool]:
    events = [read_event(envelope) for envelope in page["events"]]
    return [*read_gaps(page), *events], page["cursor"], page.get("ended", False)
