"""HTTP exchanges with one node, on aiohttp. Redirects are not followed: they would leak the token."""

import asyncio
import inspect
import time
from contextvars import ContextVar
from typing import Any
from weakref import WeakSet

import aiohttp
from aiohttp.connector import Connection
from yarl import URL

from .._route import IDLE_SECONDS, MAX_RESPONSE_BYTES, Route
from .._steps import Response, Send, Unsent
from .tasks import Tasks, join, stop

MAX_HEADER_BYTES = 1 << 16  # as in http.client; the Link header of a poll repeats its topics
MAX_PLAIN_BODY_BYTES = 1 << 20  # aiohttp warns about more


class _Attempt:
    """How far a request has come."""

    def __init__(self, send: Send) -> None:
        self.send = send
        self.connection: Connection | None = None
        self.reused = False
        self.expiry = time.monotonic() + send.timeout

    def progress(self) -> None:
        self.expiry = time.monotonic() + self.send.silence


_attempt: ContextVar[_Attempt] = ContextVar("attempt")  # of the current task


class _Connector(aiohttp.TCPConnector):
    """A pool without a limit, so that long polls delay no other request. It tells an attempt about its connection."""

    def __init__(self, route: Route, pooled: bool) -> None:
        options: dict[str, Any] = {"keepalive_timeout": IDLE_SECONDS} if pooled else {"force_close": True}
        if route.ssl_context:
            options["ssl"] = route.ssl_context
        super().__init__(limit=0, **options)
        self.busy_protocols: WeakSet[Any] = WeakSet()
        self.idle_protocols: WeakSet[Any] = WeakSet()

    async def connect(self, *args: Any, **kwargs: Any) -> Connection:
        attempt = _attempt.get()
        if attempt.connection and not attempt.reused:  # aiohttp would repeat even a PUT or a DELETE
            raise aiohttp.ServerDisconnectedError
        connection = await super().connect(*args, **kwargs)
        protocol = connection.protocol
        attempt.connection, attempt.reused = connection, protocol in self.idle_protocols
        attempt.progress()
        self.idle_protocols.discard(protocol)
        self.busy_protocols.add(protocol)
        connection.add_callback(lambda: self._retire(protocol))
        return connection

    def _retire(self, protocol: Any) -> None:
        self.busy_protocols.discard(protocol)
        if self.force_close:
            _abort(protocol)
        else:
            self.idle_protocols.add(protocol)


class _LargeBody:
    """aiohttp would read a BytesIO in a thread."""

    def __init__(self, body: bytes) -> None:
        self._parts = [body]

    def __aiter__(self) -> "_LargeBody":
        return self

    async def __anext__(self) -> bytes:
        if not self._parts:
            raise StopAsyncIteration
        return self._parts.pop()


class Node:
    def __init__(self, route: Route, tasks: Tasks) -> None:
        self.route = route
        self._tasks = tasks
        self._proxy = route.proxy and "http://" + route.proxy.netloc.rpartition("@")[2]
        self._sessions: dict[bool, aiohttp.ClientSession] = {}  # by whether it pools connections
        self._connectors: list[_Connector] = []

    def abort(self) -> None:
        """Drops all connections."""
        for connector in self._connectors:
            _abort(*connector.busy_protocols, *connector.idle_protocols)

    async def close(self) -> None:
        for session in self._sessions.values():
            await session.close()

    async def exchange(self, send: Send) -> Response:
        """Raises OSError, also if the node is silent for too long."""
        # The failure of an idle connection would leave it unknown whether the node has seen the request.
        attempt = _Attempt(send)
        try:
            return await self._supervise(attempt, pooled=not send.request.once)
        except ConnectionError as error:
            if not attempt.reused or self._tasks.closed:
                raise
            try:  # the node may have closed it while it was idle
                return await self._supervise(_Attempt(send), pooled=False)
            except Unsent:
                raise error from None  # it may also have crashed while serving the request

    async def _supervise(self, attempt: _Attempt, pooled: bool) -> Response:
        """Times a task of its own: aiohttp's timeouts miss a stalled upload, and can swallow a cancellation."""
        task = self._tasks.spawn(self._request(attempt, self._session(pooled)))
        try:
            while not task.done() and (left := attempt.expiry - time.monotonic()) > 0:
                await join(task, left if attempt.connection else min(left, attempt.send.silence))
        finally:
            if not task.done():
                _abort(attempt.connection and attempt.connection.protocol)
                await stop(task)
        if task.cancelled():
            if not attempt.connection:
                raise Unsent("timed out")
            for connector in self._connectors:
                _abort(*connector.idle_protocols)  # the path is lost, so they are dead too
            raise TimeoutError("timed out")
        try:
            return task.result()
        except Exception as error:  # aiohttp also reports a lost connection as a RuntimeError or an AssertionError
            # The text of a ClientResponseError has the URL, whose query may hold a credential.
            reason = f"{error.status} {error.message}" if isinstance(error, aiohttp.ClientResponseError) else str(error)
            raise (ConnectionError if attempt.connection else Unsent)(reason or type(error).__name__) from error

    async def _request(self, attempt: _Attempt, session: aiohttp.ClientSession) -> Response:
        _attempt.set(attempt)
        request = attempt.send.request
        headers = {"Accept-Encoding": "identity"} | self.route.headers(attempt.send)
        data: bytes | _LargeBody | None = request.body
        if request.body and len(request.body) > MAX_PLAIN_BODY_BYTES:
            data, headers["Content-Length"] = _LargeBody(request.body), str(len(request.body))
        async with session.request(
            request.method,
            URL(self.route.url + request.path, encoded=True),
            data=data,
            headers=headers,
            skip_auto_headers=("Content-Type",) if data is None and request.method != "GET" else None,
            allow_redirects=False,
            proxy=self._proxy,
            proxy_headers=self.route.tunnel_headers(),
        ) as response:
            parts, size = [], 0
            while size < MAX_RESPONSE_BYTES and not response.content.at_eof():
                attempt.progress()
                parts.append(await response.content.readany())
                size += len(parts[-1])
            return Response(response.status, response.headers, b"".join(parts))

    def _session(self, pooled: bool) -> aiohttp.ClientSession:
        if pooled not in self._sessions:
            known = inspect.signature(aiohttp.ClientSession).parameters  # aiohttp 3.8 has fixed limits
            limits: dict[str, Any] = {n: MAX_HEADER_BYTES for n in ("max_line_size", "max_field_size") if n in known}
            self._connectors.append(_Connector(self.route, pooled))
            self._sessions[pooled] = aiohttp.ClientSession(
                connector=self._connectors[-1],
                timeout=aiohttp.ClientTimeout(total=None),
                cookie_jar=aiohttp.DummyCookieJar(),
                auto_decompress=False,
                **limits,
            )
        return self._sessions[pooled]


def _abort(*protocols: Any) -> None:
    """An orderly close would keep the socket until the node has taken all data, or has confirmed the end of TLS."""
    for protocol in protocols:
        transport: asyncio.Transport | None = None if protocol is None else protocol.transport
        if transport and not transport.is_closing():
            transport.abort()
