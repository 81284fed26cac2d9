"""HTTP exchanges with one node, on aiohttp. Redirects are not followed: they would leak the token."""

import inspect
from collections.abc import Awaitable
from typing import Any

import aiohttp
from yarl import URL

from .._cluster import unreachable
from .._route import MAX_RESPONSE_BYTES, Route
from .._steps import Response, Send, Unsent
from .connector import Attempt, Connector
from .tasks import Tasks

MAX_HEADER_BYTES = 1 << 16  # as in http.client; the Link header of a poll repeats its topics
MAX_PLAIN_BODY_BYTES = 1 << 20  # aiohttp warns about more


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
        self._connectors: list[Connector] = []

    def abort(self) -> None:
        """Drops all connections, which fails their requests."""
        for connector in self._connectors:
            connector.abort_all()

    async def close(self) -> None:
        for session in self._sessions.values():
            await session.close()

    async def exchange(self, send: Send, stale: OSError | None = None) -> Response:
        """Raises the Error unreachable, also if the node is silent. stale is how an idle connection has just failed."""
        attempt = Attempt(send)
        try:
            with attempt:
                # The failure of an idle connection would leave it unknown whether the node has seen the request.
                response = await self._request(send, pooled=not (stale or send.request.once))
                return await _read(response, attempt)
        except Exception as error:  # noqa: BLE001 - aiohttp also reports a lost connection as a RuntimeError
            failure = _explain(error, attempt)
        if attempt.timed_out:
            for connector in self._connectors:
                connector.abort_idle()  # the path is lost, so they are dead too
        elif attempt.reused and not self._tasks.closed:  # the node may have closed it while it was idle
            return await self.exchange(send, failure)
        if stale and isinstance(failure, Unsent):
            failure = stale  # it may also have crashed while serving the request
        raise unreachable(self.route.url, failure) from failure

    def _request(self, send: Send, pooled: bool) -> Awaitable[aiohttp.ClientResponse]:
        request = send.request
        headers = {"Accept-Encoding": "identity"} | self.route.headers(send)
        data: bytes | _LargeBody | None = request.body
        if request.body and len(request.body) > MAX_PLAIN_BODY_BYTES:
            data, headers["Content-Length"] = _LargeBody(request.body), str(len(request.body))
        return self._session(pooled).request(
            request.method,
            URL(self.route.url + request.path, encoded=True),
            data=data,
            headers=headers,
            skip_auto_headers=("Content-Type",) if data is None and request.method != "GET" else None,
            allow_redirects=False,
            proxy=self._proxy,
            proxy_headers=self.route.tunnel_headers(),
        )

    def _session(self, pooled: bool) -> aiohttp.ClientSession:
        if pooled not in self._sessions:
            known = inspect.signature(aiohttp.ClientSession).parameters  # aiohttp 3.8 has fixed limits
            limits: dict[str, Any] = {n: MAX_HEADER_BYTES for n in ("max_line_size", "max_field_size") if n in known}
            self._connectors.append(Connector(self.route, self._tasks, pooled))
            self._sessions[pooled] = aiohttp.ClientSession(
                connector=self._connectors[-1],
                timeout=aiohttp.ClientTimeout(total=None),
                cookie_jar=aiohttp.DummyCookieJar(),
                auto_decompress=False,
                **limits,
            )
        return self._sessions[pooled]


async def _read(response: aiohttp.ClientResponse, attempt: Attempt) -> Response:
    parts, size = [], 0
    try:
        while size < MAX_RESPONSE_BYTES and not response.content.at_eof():
            attempt.progress()
            parts.append(await response.content.readany())
            size += len(parts[-1])
    finally:
        response.release()  # not async with, whose exit can swallow a cancellation before Python 3.11
    if attempt.timed_out:
        raise TimeoutError  # a body without a length looks complete
    return Response(response.status, response.headers, b"".join(parts))


def _explain(error: Exception, attempt: Attempt) -> OSError:
    if attempt.timed_out:
        return TimeoutError("timed out")
    # The text of a ClientResponseError has the URL, whose query may hold a credential.
    reason = f"{error.status} {error.message}" if isinstance(error, aiohttp.ClientResponseError) else str(error)
    failure = (ConnectionError if attempt.connection else Unsent)(reason or type(error).__name__)
    failure.__cause__ = error
    return failure
