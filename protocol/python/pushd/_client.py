"""The client's methods, each of which checks its arguments before it sends anything."""

import ssl
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, overload
from uuid import UUID

from . import _arguments, _calls
from ._blocking import Driver, Tokens
from ._cluster import Cluster
from ._erase import Erasable, erase
from ._events import Gap, LeasedEvent, Published, Scheduled
from ._leases import read_options
from ._pages import Pages
from ._route import routes
from ._subscription import Subscription
from ._worker import Worker


class Client:
    """A client of one cluster. It connects when it is used, and is safe across threads and forks.

    url is one node or a list, tried in turn. token is a token, an API key, or a function that returns one; that is
    called before the first request, and again when a node refuses the token. max_wait is for how many seconds a
    publish or a request is retried. ssl_context replaces the system's trusted CAs.
    """

    def __init__(
        self,
        url: str | Iterable[str],
        token: str | Callable[[], str] | None = None,
        *,
        max_wait: float | timedelta = 30,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        nodes = routes(url, ssl_context)
        self._cluster = Cluster([node.url for node in nodes], _arguments.seconds("max_wait", max_wait))
        self._driver = Driver(nodes, Tokens(token))

    @overload
    def publish(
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
    def publish(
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
    def publish(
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
    def publish(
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

    def publish(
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
        """Stores an event, and returns once a quorum has it on disk. bytes are binary, str is text, the rest is JSON.

        The event always has an id, so it is stored once however often it is retried. After an Error that is temporary
        it may be stored; to try again later without a duplicate, pass your own id.

        With delay, in seconds, or publish_at, the event is published later, which needs the permission sched. Until
        then schedule_key, by default the id, names it in its topic. It replaces a pending event with the same key.
        """
        schedule = _arguments.schedule_parameters(delay, publish_at, schedule_key)
        return self._driver.run(_calls.publish(self._cluster, topic, data, type, id, headers, schedule))

    def end(self, topic: str, data: object = None) -> Published:
        """Ends a topic with a last event, after which its subscribers finish. It needs the permission end.

        data is encoded as in publish, but None means no payload. If the topic has already ended, the result is a
        duplicate that describes that end, with an empty id and cursor if its event has expired.
        """
        return self._driver.run(_calls.end(self._cluster, topic, data))

    def erase(self, events: Erasable | Sequence[Erasable]) -> None:
        """Replaces up to 1000 events of one topic by placeholders of the type pushd.erased: all of them, or none.

        Each is an Event, the result of a publish, or a dict with topic, epoch and offset. It is retried like a
        publish, and repeating it is harmless. It needs the permission erase, which * does not include.
        """
        self._driver.run(erase(self._cluster, events))

    def cancel_scheduled(self, topic: str, key: str | int | UUID) -> bool:
        """Cancels the event with this schedule_key. Returns whether it was pending: if so, it is never published.

        It is retried like a publish, and a retry gets the result of the first attempt. It needs the permission sched.
        """
        return self._driver.run(_calls.cancel_scheduled(self._cluster, topic, key))

    def subscribe(
        self,
        topics: str | Iterable[str],
        *,
        after: str | int | datetime | None = None,
        types: str | Iterable[str] | None = None,
        on_gap: Callable[[Gap], object] | None = None,
    ) -> Subscription:
        """Subscribes to topics and patterns. It returns once a node has responded, and retries outages indefinitely.

        after is a cursor, "latest" (the default), "earliest", -10 for the last 10 events of each topic, "@10m" or a
        datetime. on_gap is called during the iteration if events were removed unread; without it, that is logged.

        types selects events by type or pattern, such as "order.*". Erased events are skipped unless it names
        "pushd.erased"; add "*" for all others.
        """
        pages = Pages(self._cluster, topics, after, types)
        if on_gap is not None:
            _arguments.check_function("on_gap", on_gap, "gap")
        return Subscription(self._driver, pages, on_gap)

    def consume(
        self,
        name: str,
        handler: Callable[[LeasedEvent], object],
        *,
        concurrency: int = 1,
        timeout: float | timedelta | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        """Runs handler for the events of a consumer, on up to concurrency threads, and extends their leases.

        Returning acknowledges the event. Raising fails the attempt; see also Retry and DeadLetter. A handler that
        runs for timeout seconds fails the attempt too, and is no longer waited for or counted in concurrency.

        It blocks until stop is set, a KeyboardInterrupt, or a permanent Error such as no_such_consumer, and then
        until the running handlers have finished. It raises if it could not store their results.
        """
        options = read_options(name, concurrency, timeout, stop)
        _arguments.check_function("handler", handler, "event")
        Worker(self._driver, self._cluster, handler, options).run()

    def request(
        self,
        path: str,
        *,
        method: str = "GET",
        body: object = None,
        headers: Mapping[str, str] | None = None,
        timeout: float | timedelta | None = None,
    ) -> Any:
        """Makes any request of the HTTP API, such as request("/v1/cluster"). A refusal is raised as an Error.

        body is encoded like the data of publish. It returns the response's JSON, text or bytes, or None without a body.
        A GET or HEAD is retried like a publish, and another method only if no node can have acted on it. timeout is for
        how many seconds a node may be silent; a long poll needs more than its wait.
        """
        return self._driver.run(_calls.request(self._cluster, path, method, body, headers, timeout))

    def close(self) -> None:
        """Closes idle connections. Subscriptions and workers continue."""
        self._driver.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
