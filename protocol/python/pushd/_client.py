"""The client's methods, each of which checks its arguments before it sends anything."""

import math
import re
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, overload
from urllib.parse import urlencode
from uuid import UUID, uuid4

from . import _arguments
from ._cluster import CHANGE_TIMEOUT, LONGEST_REQUEST_TIMEOUT, Cluster, Tokens
from ._errors import Error, InvalidArgument
from ._events import Gap, LeasedEvent, Published, Scheduled, read_no_content, read_published, read_scheduled
from ._http import Node, Request
from ._subscription import Subscription
from ._worker import MAX_CONCURRENCY, Worker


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
        urls = _arguments.node_urls(url)
        secure = any(url.startswith("https:") for url in urls)
        if ssl_context is not None and not (secure and isinstance(ssl_context, ssl.SSLContext)):
            raise InvalidArgument("ssl_context must be an ssl.SSLContext, and needs an https:// URL")
        if secure and not ssl_context:
            ssl_context = ssl.create_default_context()
        self._max_wait = _arguments.seconds("max_wait", max_wait)
        self._cluster = Cluster([Node(url, ssl_context) for url in urls], Tokens(token))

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
        path = f"/v1/topics/{_arguments.topic(topic)}/events"
        body, content_type = _arguments.payload(data)
        schedule = _arguments.schedule_parameters(delay, publish_at, schedule_key)
        query = {"id": _arguments.label("id", uuid4() if id is None else id)}
        if type is not None:
            query["type"] = _arguments.label("type", type)
        # The oldest nodes ignore the query.
        head = {f"Pushd-Event-{name.title()}": v for name, v in query.items() if _arguments.VISIBLE.fullmatch(v)}
        if headers is not None:
            query |= _arguments.header_parameters(headers)
        request = Request("POST", f"{path}?{urlencode(query | schedule)}", body, head | {"Content-Type": content_type})
        read: Callable[[Any], Published | Scheduled] = read_scheduled if schedule else read_published
        return self._cluster.call(lambda _: request, read, deadline=time.monotonic() + self._max_wait)

    def cancel_scheduled(self, topic: str, key: str | int | UUID) -> bool:
        """Cancels the event with this schedule_key. Returns whether it was pending: if so, it is never published.

        It is retried like a publish, and a retry gets the result of the first attempt. It needs the permission sched.
        """
        query = {"schedule_key": _arguments.label("key", key)}
        path = f"/v1/topics/{_arguments.topic(topic)}/scheduled?{urlencode(query)}"
        request = Request("DELETE", path, headers={"Idempotency-Key": str(uuid4())}, any_response=True)
        try:
            self._cluster.call(lambda _: request, read_no_content, deadline=time.monotonic() + self._max_wait)
        except Error as error:
            if error.code == "no_such_schedule":
                return False
            raise
        return True

    def subscribe(
        self,
        topics: str | Iterable[str],
        *,
        after: str | int | datetime | None = None,
        on_gap: Callable[[Gap], object] | None = None,
    ) -> Subscription:
        """Subscribes to topics and patterns. It returns once a node has responded, and retries outages indefinitely.

        after is a cursor, "latest" (the default), "earliest", -10 for the last 10 events of each topic, "@10m" or a
        datetime. on_gap is called during the iteration if events were removed unread; without it, that is logged.
        """
        names = [_arguments.topic(name, _arguments.PATTERN) for name in _arguments.texts("topic", topics)]
        if not names:
            raise InvalidArgument("topics must have at least one topic or pattern", "bad_topic")
        if on_gap is not None:
            _arguments.check_function("on_gap", on_gap, "gap")
        return Subscription(self._cluster, names, _arguments.start_position(after), on_gap)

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
        name = _arguments.text("name", name)
        if not re.fullmatch(r"[\w-]{1,64}", name, re.ASCII):
            raise InvalidArgument(f"name is {name[:80]!r}, want a consumer's name: 1 to 64 of A-Z a-z 0-9 _ -")
        _arguments.check_function("handler", handler, "event")
        if isinstance(concurrency, bool) or not isinstance(concurrency, int) or not 1 <= concurrency <= MAX_CONCURRENCY:
            raise InvalidArgument(f"concurrency is {concurrency!r:.80}, want an int from 1 to {MAX_CONCURRENCY}")
        seconds = math.inf if timeout is None else _arguments.seconds("timeout", timeout)
        if stop is not None and (isinstance(stop, type) or not hasattr(stop, "is_set")):
            raise InvalidArgument(f"stop is {stop!r:.80}, want a threading.Event")
        Worker(self._cluster, name, handler, concurrency, seconds, stop or threading.Event()).run()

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
        path, method = _arguments.request_path(path), _arguments.request_method(method)
        head = {} if headers is None else _arguments.request_headers(headers)
        changes = method not in ("GET", "HEAD")
        content = None
        if body is not None:
            if not changes:
                raise InvalidArgument(f'a {method} has no body; pass a method, such as method="POST"')
            content, content_type = _arguments.encode("body", body)
            head.setdefault("Content-Type", content_type)
        limit = CHANGE_TIMEOUT if changes else None
        if timeout is not None:
            limit = min(_arguments.seconds("timeout", timeout), LONGEST_REQUEST_TIMEOUT)
        request = Request(method, path, content, head, timeout=limit, once=changes, any_response=True)
        return self._cluster.call(lambda _: request, lambda result: result, deadline=time.monotonic() + self._max_wait)

    def close(self) -> None:
        """Closes idle connections. Subscriptions and workers continue."""
        for node in self._cluster.nodes:
            node.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
