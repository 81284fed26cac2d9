"""The one retry loop of every request: failover, backoff and token renewal."""

import logging
import math
import os
import random
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager, suppress
from email.utils import parsedate_to_datetime
from http.client import HTTPException
from typing import Any, TypeVar

from . import _arguments
from ._errors import Error, InvalidArgument, ProxyError
from ._events import parse_json
from ._http import Cancel, Node, Request, Response, Unsent

# All in seconds.
RESPONSE_TIMEOUT = 3.0  # grows each time that all nodes have failed
LONGEST_RESPONSE_TIMEOUT = 15.0
CHANGE_TIMEOUT = 30.0  # of a request that gets no second attempt
LONGEST_REQUEST_TIMEOUT = 86400.0  # a socket takes no infinity
UPLOAD_PER_BYTE = 4e-6  # 2 Mbit/s
POLL_WAIT = 15.0  # of long polls and pulls
TOKEN_TIMEOUT = POLL_WAIT + RESPONSE_TIMEOUT  # after which another thread may call the token function
SHORTEST_EMPTY_POLL = 0.05  # a draining node does not wait
FIRST_PAUSE = 0.05
LONGEST_PAUSE = 2.0
FIRST_RECONNECT = 0.5
LONGEST_RECONNECT = 10.0
LONGEST_ELECTION_PAUSE = 0.2  # a new leader is there sooner than Retry-After says
LONGEST_OVERLOAD_PAUSE = 10.0
LONGEST_RETRY_AFTER = 300.0

UNSERVED = ("no_token", "no_leader", "shutting_down", "too_many_requests")  # codes after which nothing has changed
WEB_PAGE = re.compile(r"<(!doctype|html\b|meta\s|/\w+>)", re.IGNORECASE)

T = TypeVar("T")
log = logging.getLogger("pushd")
_random = random.SystemRandom()  # workers that share a seed must not reconnect together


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
            if not self._changed.wait_for(lambda: self._expiry <= time.monotonic(), RESPONSE_TIMEOUT):
                raise Error("no_token", "the token function has not returned")
            self._expiry = expiry = time.monotonic() + TOKEN_TIMEOUT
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
        self._get = token if callable(token) else None
        self._turns: dict[int, _Turn] = {}  # by process, because a fork can inherit a held lock
        self._token: str | None = None
        if self._get:
            _arguments.check_function("token", self._get)
        else:
            self._token = "" if token is None else _arguments.token(token)

    def current(self, refused: str | None = None) -> str:
        """Returns the token, after replacing it if it is the one that a node has refused."""
        if self._get and self._token in (None, refused):
            with self._turns.setdefault(os.getpid(), _Turn()).take():
                if (stale := self._token) in (None, refused):
                    fresh = self._fetch(self._get)
                    if self._token == stale:  # otherwise this call was overdue, and another has returned first
                        self._token = fresh
        return self._token or ""

    def current_or_abandon(self, refused: str | None = None) -> str:
        """Like current, but calls the function in a thread of its own, which is abandoned once it is overdue."""
        if not self._get or self._token not in (None, refused):
            return self.current(refused)
        result: Future[str] = Future()

        def run() -> None:
            try:
                result.set_result(self.current(refused))
            except BaseException as error:  # noqa: BLE001 - result() raises it
                result.set_exception(error)

        threading.Thread(target=run, name="pushd token", daemon=True).start()
        if not wait([result], TOKEN_TIMEOUT).done:
            raise Error("no_token", "the token function has not returned")
        return result.result()

    @staticmethod
    def _fetch(get: Callable[[], str]) -> str:
        try:
            token = get()
        except InvalidArgument:
            raise  # as from create_token, which a retry does not fix
        except Exception as error:
            raise Error("no_token", f"the token function raised {error!r}") from error
        _arguments.check_finished("token", token)
        if isinstance(token, str) and WEB_PAGE.search(token):
            raise Error("no_token", "the token function returned a web page, such as a login form, instead of a token")
        return _arguments.token(token)


class Cluster:
    def __init__(self, nodes: list[Node], tokens: Tokens) -> None:
        self.nodes = nodes
        self._tokens = tokens
        self._current = 0  # a lost update only costs an attempt, so it needs no lock

    def call(
        self,
        request: Callable[[int], Request],
        read: Callable[[Any], T],
        *,
        deadline: float = math.inf,
        cancel: Cancel | None = None,
        proven: bool = False,
        subscribing: bool = False,
        background: bool = False,
    ) -> T:
        """Sends request(failures so far) until it succeeds, and returns read(the response's JSON).

        It raises a permanent error at once, and a temporary one if the next attempt would begin after deadline, a
        time.monotonic(). proven means that such a request has succeeded, so that a proxy's refusal is an outage.
        subscribing selects the longer pauses of reconnect_pause. background means that this thread is not the
        application's, so the token function may run in any other.
        """
        get_token = self._tokens.current_or_abandon if background else self._tokens.current
        cancel, failures, lost_at = cancel or Cancel(), 0, 0.0
        reported: Error | None = None
        while True:
            index = self._current
            timeout = min(RESPONSE_TIMEOUT * (1 + failures // len(self.nodes)), LONGEST_RESPONSE_TIMEOUT)
            sent = request(failures)
            try:
                return self._attempt(self.nodes[index], get_token, sent, read, timeout, deadline, cancel)
            except Error as error:
                if cancel.is_set():
                    raise Canceled from None
                if not error.temporary and not (proven and isinstance(error, ProxyError)):
                    raise
                if self._current == index and error.code != "backlog_full":  # a topic is full on every node
                    self._current = (index + 1) % len(self.nodes)
                if sent.once and not _unserved(error):
                    raise
                lost_at = lost_at if failures else time.monotonic()
                failures += 1
                reported = max(error, reported or error, key=_significance)
                if subscribing:
                    pause = reconnect_pause(error, failures, len(self.nodes), time.monotonic() - lost_at)
                else:
                    pause = backoff(error, failures, len(self.nodes))
                if time.monotonic() + pause >= deadline:
                    raise reported from reported.__cause__
                # Without a deadline, the log is the only place where the failure shows.
                log.log(logging.WARNING if deadline == math.inf else logging.INFO, "retrying after %s", error)
            if cancel.wait(pause):
                raise Canceled

    def _attempt(
        self,
        node: Node,
        get_token: Callable[[str | None], str],
        request: Request,
        read: Callable[[Any], T],
        timeout: float,
        deadline: float,
        cancel: Cancel,
    ) -> T:
        def send(token: str) -> Response:
            limit = timeout + len(request.body or b"") * UPLOAD_PER_BYTE
            try:
                return node.exchange(request, token, min(limit, max(deadline - time.monotonic(), FIRST_PAUSE)), cancel)
            except (OSError, HTTPException) as error:
                reason = str(error) if str(error).isprintable() else repr(error)  # it may quote the response
                raise Error("unreachable", f"{node.url}: {reason[:200]}") from error

        token = get_token(None)
        response = send(token)
        if response.status in (401, 403) and (renewed := get_token(token)) != token:
            response = send(renewed)
        if response.status >= 300:
            raise refusal(node.url, response)
        try:
            return read(_content(response) if request.any_response else parse_json(response.body))
        except (AttributeError, LookupError, RecursionError, TypeError, ValueError) as error:
            raise Error("unreachable", f"the response of {node.url} is not from pushd; check the proxy") from error


def refusal(url: str, response: Response) -> Error:
    retry_after = _parse_retry_after(response.headers.get("Retry-After", ""))
    with suppress(LookupError, RecursionError, TypeError, ValueError):
        problem = parse_json(response.body)
        if isinstance(problem["code"], str) and problem["detail"]:  # gateways also return JSON with a code
            return read_problem(problem, response.status, retry_after)
    detail = f"{url} returned status {response.status}: {response.body[:200].decode(errors='replace')!r}"
    if response.status < 400:
        detail = f"{url} redirects to {response.headers.get('Location', '')[:200]!r}; use the final URL"
    return ProxyError(f"http_{response.status}", detail, response.status, retry_after)


def read_problem(problem: Any, status: int, retry_after: float = 0) -> Error:
    """Reads a problem document, or an error in a list of results."""
    retry_after = problem.get("retry_after_ms", 0) / 1000 or retry_after
    return Error(problem["code"], problem.get("detail") or problem.get("message", ""), status, retry_after)


def backoff(error: Error, failures: int, nodes: int) -> float:
    """Returns the pause before the next attempt, which is short until each node has been tried."""
    pause = min(FIRST_PAUSE * 2.0 ** min(max(failures - nodes, 0), 16), LONGEST_PAUSE)
    asked = _asked_pause(error, failures, nodes)
    return max(_random.uniform(pause / 2, pause), asked + _random.uniform(0, FIRST_PAUSE))


def reconnect_pause(error: Error, failures: int, nodes: int, away: float) -> float:
    """Returns a random part of the outage so far: a lost node's clients spread out, and a short outage stays short."""
    spread = min(max(away, FIRST_RECONNECT), LONGEST_RECONNECT)
    return _asked_pause(error, failures, nodes) + _random.uniform(0, spread)


def _asked_pause(error: Error, failures: int, nodes: int) -> float:
    if error.status == 429:
        most = LONGEST_RETRY_AFTER
    elif isinstance(error, ProxyError):  # one proxy's outage says nothing about the next node
        most = 0 if failures % nodes else LONGEST_RETRY_AFTER
    else:
        most = LONGEST_OVERLOAD_PAUSE if error.code == "overloaded" else LONGEST_ELECTION_PAUSE
    return min(error.retry_after, most)


def pace_empty_poll(began: float, cancel: Cancel) -> None:
    cancel.wait(began + SHORTEST_EMPTY_POLL - time.monotonic())


def _content(response: Response) -> Any:
    """Returns None without a body, and otherwise JSON, text or bytes, according to its type."""
    if not response.body:
        return None
    content_type = response.headers.get_content_type()
    if content_type.endswith(("/json", "+json")):
        return parse_json(response.body)
    return response.body.decode(errors="replace") if content_type.startswith("text/") else response.body


def _unserved(error: Error) -> bool:
    """Whether it is certain that no node has acted on the request."""
    return isinstance(error.__cause__, Unsent) or error.code in UNSERVED


def _significance(error: Error) -> int:
    """Ranks the errors of one call. That an event may be stored comes first: a later refusal does not undo it."""
    if isinstance(error.__cause__, Unsent) or error.code == "no_token":
        return 0
    return 2 if error.code in ("unreachable", "outcome_unknown", "timeout", "http_502", "http_504") else 1


def _parse_retry_after(text: str) -> float:
    """Parses seconds or a date (RFC 9110 §10.2.3). Anything else is 0."""
    with suppress(OverflowError, ValueError):
        return max(0, float(text) if text.isdecimal() else parsedate_to_datetime(text).timestamp() - time.time())
    return 0
