"""The driver of Client, which performs the steps of the shared rules in the calling thread."""

import math
import os
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from http.client import HTTPException
from typing import TypeVar

from . import _arguments, _cluster
from ._cluster import Token, token_failure, token_overdue, unreachable
from ._errors import Error
from ._http import Cancel, Node
from ._route import Route
from ._steps import GetToken, Send, Step, Steps

T = TypeVar("T")


class Canceled(Exception):
    """The request's Cancel was set."""


class _Turn:
    """A lock that its holder loses after TOKEN_TIMEOUT."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._expiry = -math.inf  # of the holder's turn

    @contextmanager
    def take(self) -> Iterator[None]:
        with self._changed:
            if not self._changed.wait_for(lambda: self._expiry <= time.monotonic(), _cluster.RESPONSE_TIMEOUT):
                raise token_overdue()
            self._expiry = expiry = time.monotonic() + _cluster.TOKEN_TIMEOUT
        try:
            yield
        finally:
            with self._changed:
                if self._expiry == expiry:
                    self._expiry = -math.inf
                    self._changed.notify_all()


class Tokens:
    """The token in use. Threads that need a new one share one call of the application's function, until it is overdue.

    The function runs in the thread that needs the token, because applications keep connections in thread-local storage.
    """

    def __init__(self, token: str | Callable[[], str] | None) -> None:
        if callable(token):
            _arguments.check_function("token", token)
        self._token = Token(token)
        self._turns: dict[int, _Turn] = {}  # by process, because a fork can inherit a held lock

    def current(self, refused: str | None) -> str:
        """Returns the token, after replacing it if it is the one that a node has refused."""
        if self._token.is_due(refused):
            with self._turns.setdefault(os.getpid(), _Turn()).take():
                stale = self._token.value
                if self._token.is_due(refused):
                    self._token.replace(stale, self._fetch())
        return self._token.value or ""

    def current_or_abandon(self, refused: str | None) -> str:
        """Like current, but calls the function in a thread of its own, which is abandoned once it is overdue."""
        if not self._token.is_due(refused):
            return self.current(refused)
        result: Future[str] = Future()

        def run() -> None:
            try:
                result.set_result(self.current(refused))
            except BaseException as error:  # noqa: BLE001 - result() raises it
                result.set_exception(error)

        threading.Thread(target=run, name="pushd token", daemon=True).start()
        if not wait([result], _cluster.TOKEN_TIMEOUT).done:
            raise token_overdue()
        return result.result()

    def _fetch(self) -> object:
        with token_failure():
            result = self._token.fetch()
        _arguments.check_finished("token", result)
        return result


class Driver:
    def __init__(self, routes: list[Route], tokens: Tokens) -> None:
        self._nodes = [Node(route) for route in routes]
        self._tokens = tokens

    def run(self, steps: Steps[T], cancel: Cancel | None = None, *, background: bool = False) -> T:
        """background means that this thread is not the application's, so the token function may run in any other."""
        cancel = cancel or Cancel()
        try:
            step = next(steps)
            while True:
                try:
                    result = self._perform(step, cancel, background)
                except Error as error:
                    if cancel.is_set():
                        raise
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as finished:
            value: T = finished.value
            return value
        except Error:
            if cancel.is_set():
                raise Canceled from None
            raise

    def close(self) -> None:
        for node in self._nodes:
            node.close()

    def _perform(self, step: Step, cancel: Cancel, background: bool) -> object:
        if isinstance(step, GetToken):
            return (self._tokens.current_or_abandon if background else self._tokens.current)(step.refused)
        if isinstance(step, Send):
            node = self._nodes[step.node]
            try:
                return node.exchange(step, cancel)
            except (OSError, HTTPException) as error:
                raise unreachable(node.route.url, error) from error
        if cancel.wait(step.seconds):
            raise Canceled
        return None
