"""The connections to one node, and the timeout of a request.

aiohttp's own timeouts miss a stalled upload, and before Python 3.11 they can swallow a cancellation. So a connection
is opened in a task of its own, and a silent one is aborted, which fails its request without canceling the caller.
"""

import asyncio
import time
from collections.abc import Coroutine
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

import aiohttp
from aiohttp.connector import Connection

from .._route import IDLE_SECONDS, Route
from .._steps import Send
from .tasks import Tasks, join, stop

STALLED_TURNS = 4  # of the loop; uvloop takes over a socket in two


class Attempt:
    """How far a request has come."""

    __slots__ = ("_expiry", "_previous", "_timer", "_transport", "connection", "reused", "send", "timed_out")

    def __init__(self, send: Send) -> None:
        self.send = send
        self.connection: Connection | None = None
        self.reused = self.timed_out = False
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._expiry = 0.0

    def __enter__(self) -> None:
        self._previous = current_attempt.set(self)

    def __exit__(self, *_: object) -> None:
        self._finish()
        with suppress(ValueError):  # the garbage collector closes an abandoned call in another context
            current_attempt.reset(self._previous)

    def begin(self, connection: Connection, reused: bool) -> None:
        self._finish()
        self.connection, self._transport, self.reused = connection, connection.transport, reused
        self.progress()
        self._watch()

    def progress(self) -> None:
        self._expiry = time.monotonic() + self.send.silence

    def _finish(self) -> None:
        if self._timer:
            self._timer.cancel()
        if self._transport and self._transport.is_closing():  # otherwise it is back in the pool
            _abort(self._transport)

    def _watch(self) -> None:
        if (left := self._expiry - time.monotonic()) > 0:
            self._timer = asyncio.get_running_loop().call_later(left, self._watch)
        elif self.connection and self.connection.transport:  # otherwise the whole response has arrived
            self.timed_out = True
            _abort(self.connection.transport)


current_attempt: ContextVar[Attempt] = ContextVar("pushd attempt")


class _Connecting(asyncio.Task[tuple[Connection, bool]]):
    """Is canceled only once it has waited for the same thing for a few turns, so it may still return a connection.

    If uvloop's create_connection is canceled in its first turns, it closes the descriptor, and the socket object closes
    that number again when it may belong to another connection: https://github.com/aio-libs/aiohttp/issues/10506.
    """

    def cancel(self, msg: Any = None) -> bool:
        self._cancel_when_stalled(msg, None, 0)
        return not self.done()

    def _cancel_when_stalled(self, msg: Any, previous: object, turns: int) -> None:
        awaited: object = self.get_coro()
        while inner := getattr(awaited, "cr_await", None):
            awaited = inner
        turns = turns + 1 if awaited is previous else 0
        if turns == STALLED_TURNS:
            super().cancel(msg)
        elif not self.done():
            self.get_loop().call_soon(self._cancel_when_stalled, msg, awaited, turns)


class Connector(aiohttp.TCPConnector):
    """A pool without a limit, so that long polls delay no other request. It passes each connection to its Attempt."""

    def __init__(self, route: Route, tasks: Tasks, pooled: bool) -> None:
        options: dict[str, Any] = {"keepalive_timeout": IDLE_SECONDS + 1} if pooled else {"force_close": True}
        if route.ssl_context:
            options["ssl"] = route.ssl_context
        super().__init__(limit=0, **options)
        self.tasks = tasks
        self.busy: set[asyncio.Transport] = set()
        self.idle: dict[asyncio.Transport, float] = {}  # since when; the oldest comes first

    async def connect(self, *args: Any, **kwargs: Any) -> Connection:
        attempt = current_attempt.get()
        if attempt.timed_out or self.tasks.closed or (attempt.connection and not attempt.reused):
            raise aiohttp.ServerDisconnectedError  # aiohttp is repeating the request, as it does even a PUT or a DELETE
        taking = self._take(*args, **kwargs)
        connection, reused = await (taking if self._has_idle() else self._open(taking, attempt))
        transport = connection.transport
        if not transport or self.tasks.closed:
            _abort(transport)
            connection.close()
            raise aiohttp.ServerDisconnectedError
        attempt.begin(connection, reused)
        self.busy.add(transport)
        connection.add_callback(lambda: self._retire(transport))
        return connection

    def abort_idle(self) -> None:
        while self.idle:
            _abort(self.idle.popitem()[0])

    def abort_all(self) -> None:
        self.abort_idle()
        while self.busy:
            _abort(self.busy.pop())

    def _has_idle(self) -> bool:
        while self.idle:
            transport, since = next(iter(self.idle.items()))
            if _is_open(transport) and time.monotonic() - since < IDLE_SECONDS:
                return True
            del self.idle[transport]
            _abort(transport)
        return False

    async def _take(self, *args: Any, **kwargs: Any) -> tuple[Connection, bool]:
        """Returns a connection, and whether it was idle. It leaves idle in the same turn as it leaves the pool."""
        connection = await super().connect(*args, **kwargs)
        transport = connection.transport
        return connection, transport is not None and self.idle.pop(transport, None) is not None

    async def _open(
        self, taking: Coroutine[Any, Any, tuple[Connection, bool]], attempt: Attempt
    ) -> tuple[Connection, bool]:
        connecting = self.tasks.spawn(taking, _Connecting)
        try:
            if await join(connecting, attempt.send.timeout) and not connecting.cancelled():
                return connecting.result()
        except asyncio.CancelledError:
            await _abandon(connecting)
            raise
        await _abandon(connecting)
        raise OSError("timed out")  # aiohttp would replace a TimeoutError by one that quotes the query

    def _retire(self, transport: asyncio.Transport) -> None:
        self.busy.discard(transport)
        if self.force_close:
            _abort(transport)
        else:
            self.idle[transport] = time.monotonic()


async def _abandon(connecting: asyncio.Task[tuple[Connection, bool]]) -> None:
    connecting.add_done_callback(_discard)  # also if the caller is canceled again
    await stop(connecting)


def _discard(connecting: asyncio.Task[tuple[Connection, bool]]) -> None:
    if not connecting.cancelled() and not connecting.exception():
        connection, _ = connecting.result()
        _abort(connection.transport)
        connection.close()


def _is_open(transport: asyncio.Transport) -> bool:
    """In Python 3.10, a TLS transport that its peer has closed is not closing, but has lost its socket."""
    return not transport.is_closing() and transport.get_extra_info("socket") is not None


def _abort(transport: asyncio.Transport | None) -> None:
    """An orderly close would keep the socket until the node has taken all data, or has confirmed the end of TLS."""
    if transport:
        with suppress(AttributeError):  # in some versions, from a TLS transport that is already closed
            transport.abort()
