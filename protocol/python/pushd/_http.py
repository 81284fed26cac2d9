"""HTTP exchanges with one node, over pooled connections. Redirects are not followed: they would leak the token."""

import os
import socket
import ssl
import threading
import time
import weakref
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection

from ._route import IDLE_SECONDS, MAX_RESPONSE_BYTES, Route
from ._steps import Response, Send, Unsent

MAX_IDLE_CONNECTIONS = 64  # per node


class Cancel(threading.Event):
    """An event that also interrupts the request in progress."""

    _socket: socket.socket | None = None

    def set(self) -> None:
        super().set()
        if watched := self._socket:
            with suppress(OSError):
                socket.socket.shutdown(watched, socket.SHUT_RDWR)  # SSLSocket's own method is not thread-safe

    @contextmanager
    def watch(self, watched: socket.socket) -> Iterator[None]:
        self._socket = watched
        try:
            if self.is_set():
                raise Unsent("canceled")
            yield
        finally:
            self._socket = None


class Node:
    def __init__(self, route: Route) -> None:
        self.route = route
        self._idle: deque[tuple[HTTPConnection, int, float]] = deque()  # with the process and the time of last use
        weakref.finalize(self, _close_all, self._idle)

    def close(self) -> None:
        _close_all(self._idle)

    def exchange(self, send: Send, cancel: Cancel) -> Response:
        """Raises OSError or HTTPException, also if the node is silent for too long."""
        # The failure of an idle connection would leave it unknown whether the node has seen the request.
        if not send.request.once and (connection := self._take_idle()):
            try:
                return self._exchange_on(connection, send, cancel)
            except (ConnectionError, ssl.SSLError) as error:  # the node may have closed it while it was idle
                try:
                    return self._exchange_on(self._connect(send.timeout, cancel), send, cancel)
                except Unsent:
                    raise error from None  # it may also have crashed while serving the request
        return self._exchange_on(self._connect(send.timeout, cancel), send, cancel)

    def _take_idle(self) -> HTTPConnection | None:
        with suppress(IndexError):
            while True:
                connection, process, used = self._idle.pop()
                # After a fork, two processes on one connection would receive each other's responses.
                if process == os.getpid() and time.monotonic() - used < IDLE_SECONDS:
                    return connection
                connection.close()
        return None

    def _connect(self, timeout: float, cancel: Cancel) -> HTTPConnection:
        if cancel.is_set():
            raise Unsent("canceled")
        route = self.route
        host, port = route.parts.hostname or "", route.parts.port or (443 if route.secure else 80)
        first_hop = (route.proxy.hostname or "", route.proxy.port or 80) if route.proxy else (host, port)
        if route.secure:
            connection: HTTPConnection = HTTPSConnection(*first_hop, timeout=timeout, context=route.ssl_context)
            if route.proxy:
                connection.set_tunnel(host, port, route.tunnel_headers())
        else:
            connection = HTTPConnection(*first_hop, timeout=timeout)
        try:
            connection.connect()
        except (OSError, HTTPException) as error:
            connection.close()
            raise Unsent(str(error)) from error
        return connection

    def _exchange_on(self, connection: HTTPConnection, send: Send, cancel: Cancel) -> Response:
        route, request = self.route, send.request
        base = route.url if route.proxy and not route.secure else route.parts.path
        reusable = False
        try:
            connection.sock.settimeout(send.silence)
            with cancel.watch(connection.sock):
                with suppress(ConnectionError):  # a refusal can arrive before the whole body is sent
                    connection.request(request.method, base + request.path, request.body, route.headers(send))
                with connection.getresponse() as response:
                    body = response.read(MAX_RESPONSE_BYTES)
                    if response.length and cancel.is_set():
                        raise ConnectionAbortedError("canceled")  # the node has not cut the body short
                    reusable = response.isclosed() and not response.will_close and not request.once
            return Response(response.status, response.headers, body)
        except TimeoutError:
            self.close()  # the path is lost, so the idle connections are dead too
            raise
        finally:
            if reusable and not cancel.is_set() and len(self._idle) < MAX_IDLE_CONNECTIONS:
                self._idle.append((connection, os.getpid(), time.monotonic()))
            else:
                connection.close()


def _close_all(idle: deque[tuple[HTTPConnection, int, float]]) -> None:
    with suppress(IndexError):
        while True:
            idle.pop()[0].close()
