"""The rules of every request, for both clients: failover, backoff and token renewal. They do no I/O; see _steps."""

import logging
import math
import random
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from email.utils import parsedate_to_datetime
from typing import Any, TypeVar

from . import _arguments
from ._errors import Error, InvalidArgument, ProxyError
from ._events import parse_json
from ._steps import GetToken, Pause, Request, Response, Send, Steps, Unsent

# All in seconds.
RESPONSE_TIMEOUT = 3.0  # grows each time that all nodes have failed
LONGEST_RESPONSE_TIMEOUT = 15.0
CHANGE_TIMEOUT = 30.0  # of a request that gets no second attempt
LONGEST_REQUEST_TIMEOUT = 86400.0  # a socket takes no infinity
UPLOAD_PER_BYTE = 4e-6  # 2 Mbit/s
POLL_WAIT = 15.0  # of long polls and pulls
TOKEN_TIMEOUT = POLL_WAIT + RESPONSE_TIMEOUT  # after which the token function may be called again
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


class Token:
    """The token in use, and when the application's function replaces it."""

    def __init__(self, token: str | Callable[[], object] | None) -> None:
        self._source = token
        self.value = None if callable(token) else _arguments.token("" if token is None else token)

    def fetch(self) -> object:
        return self._source() if callable(self._source) else self._source

    def is_due(self, refused: str | None) -> bool:
        return callable(self._source) and self.value in (None, refused)

    def replace(self, stale: str | None, result: object) -> None:
        """Takes the result of a call of fetch that began while value was stale."""
        if isinstance(result, str) and WEB_PAGE.search(result):
            raise Error("no_token", "the token function returned a web page, such as a login form, instead of a token")
        fresh = _arguments.token(result)
        if self.value == stale:  # otherwise this call was overdue, and another has returned first
            self.value = fresh


@contextmanager
def token_failure() -> Iterator[None]:
    """Makes what the token function raises a temporary error."""
    try:
        yield
    except InvalidArgument:
        raise  # as from create_token, which a retry does not fix
    except Exception as error:
        raise Error("no_token", f"the token function raised {error!r}") from error


def token_overdue() -> Error:
    return Error("no_token", "the token function has not returned")


class Cluster:
    def __init__(self, urls: list[str], max_wait: float) -> None:
        self._urls = urls
        self._max_wait = max_wait
        self._current = 0  # a lost update only costs an attempt, so it needs no lock

    def send(self, request: Request, read: Callable[[Any], T]) -> Steps[T]:
        """Calls with one request, for up to max_wait."""
        return self.call(lambda _: request, read, deadline=time.monotonic() + self._max_wait)

    def call(
        self,
        request: Callable[[int], Request],
        read: Callable[[Any], T],
        *,
        deadline: float = math.inf,
        proven: bool = False,
        subscribing: bool = False,
    ) -> Steps[T]:
        """Sends request(failures so far) until it succeeds, and returns read(the response's JSON).

        It raises a permanent error at once, and a temporary one if the next attempt would begin after deadline, a
        time.monotonic(). proven means that such a request has succeeded, so that a proxy's refusal is an outage.
        subscribing selects the longer pauses of reconnect_pause.
        """
        nodes, failures, lost_at = len(self._urls), 0, 0.0
        reported: Error | None = None
        while True:
            index = self._current
            timeout = min(RESPONSE_TIMEOUT * (1 + failures // nodes), LONGEST_RESPONSE_TIMEOUT)
            sent = request(failures)
            try:
                return (yield from self._attempt(index, sent, read, timeout, deadline))
            except Error as error:
                if not error.temporary and not (proven and isinstance(error, ProxyError)):
                    raise
                if self._current == index and error.code not in ("backlog_full", "memory_full"):  # as on every node
                    self._current = (index + 1) % nodes
                if sent.once and not _unserved(error):
                    raise
                lost_at = lost_at if failures else time.monotonic()
                failures += 1
                reported = max(error, reported or error, key=_significance)
                if subscribing:
                    pause = reconnect_pause(error, failures, nodes, time.monotonic() - lost_at)
                else:
                    pause = backoff(error, failures, nodes)
                if time.monotonic() + pause >= deadline:
                    raise reported from reported.__cause__
                # Without a deadline, the log is the only place where the failure shows.
                log.log(logging.WARNING if deadline == math.inf else logging.INFO, "retrying after %s", error)
            yield Pause(pause)

    def _attempt(
        self, node: int, request: Request, read: Callable[[Any], T], timeout: float, deadline: float
    ) -> Steps[T]:
        url = self._urls[node]
        token = yield GetToken(None, deadline)
        response: Response = yield _send(node, request, token, timeout, deadline)
        if response.status in (401, 403):
            renewed = yield GetToken(token, deadline)
            if renewed != token:
                response = yield _send(node, request, renewed, timeout, deadline)
        if response.status >= 300:
            raise refusal(url, response)
        try:
            return read(_content(response) if request.any_response else parse_json(response.body))
        except (AttributeError, LookupError, RecursionError, TypeError, ValueError) as error:
            raise Error("unreachable", f"the response of {url} is not from pushd; check the proxy") from error


def unreachable(url: str, cause: Exception) -> Error:
    reason = str(cause) if str(cause).isprintable() else repr(cause)  # it may quote the response
    return Error("unreachable", f"{url}: {reason[:200]}")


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
    error = Error(problem["code"], problem.get("detail") or problem.get("message", ""), status, retry_after)
    error._last_offset = problem.get("expected", 0)
    return error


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
    if error.status == 429 or error.code == "memory_full":
        most = LONGEST_RETRY_AFTER
    elif isinstance(error, ProxyError):  # one proxy's outage says nothing about the next node
        most = 0 if failures % nodes else LONGEST_RETRY_AFTER
    else:
        most = LONGEST_OVERLOAD_PAUSE if error.code == "overloaded" else LONGEST_ELECTION_PAUSE
    return min(error.retry_after, most)


def pace_empty_poll(began: float) -> Pause:
    return Pause(began + SHORTEST_EMPTY_POLL - time.monotonic())


def _send(node: int, request: Request, token: str, timeout: float, deadline: float) -> Send:
    limit = timeout + len(request.body or b"") * UPLOAD_PER_BYTE
    return Send(node, request, token, min(limit, max(deadline - time.monotonic(), FIRST_PAUSE)))


def _content(response: Response) -> Any:
    """Returns None without a body, and otherwise JSON, text or bytes, according to its type."""
    if not response.body:
        return None
    content_type = response.headers.get("Content-Type", "").partition(";")[0].strip().lower()
    if content_type.count("/") != 1:
        content_type = "text/plain"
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
