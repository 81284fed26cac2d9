"""The worker behind Client.consume.

The caller's thread watches stop, and one thread pulls. Each event has a thread that extends its lease and stores its
result, while its handler runs on a thread of a pool.
"""

import math
import os
import socket
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import Future, wait
from dataclasses import dataclass, field
from queue import SimpleQueue
from typing import Any, TypeVar

from . import _arguments
from ._cluster import POLL_WAIT, Canceled, Cluster, log, pace_empty_poll, read_problem
from ._errors import DeadLetter, Error, Retry
from ._events import Gap, LeasedEvent, event_fields, read_gaps
from ._http import Cancel, Request

MAX_CONCURRENCY = 1000
MAX_PULL_EVENTS = 100
MAX_ABANDONED = 100  # handlers that still run after their timeout; further ones keep their slot
MAX_ERROR_BYTES = 1024
MAX_LABEL_BYTES = 128
STOP_CHECK_SECONDS = 0.1
PULL_GRACE_SECONDS = 0.2  # for the last pull to return: nobody could release what an interrupted one has leased
SETTLE_SECONDS = 30.0  # for which storing a result is retried
OLD_NODE_SECONDS = 300.0  # for which fields that a node has rejected are omitted
RECEIPT_STATUS = {"bad_receipt": 400, "no_such_consumer": 404, "lease_lost": 409}  # other errors are temporary

T = TypeVar("T")


@dataclass
class Lease:
    event: LeasedEvent
    receipt: str
    seconds: float
    renewed: float = field(default_factory=time.monotonic)
    handled: Future[None] = field(default_factory=Future)


class Worker:
    """One call of Client.consume."""

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        handler: Callable[[LeasedEvent], object],
        concurrency: int,
        timeout: float,
        stop: threading.Event,
    ) -> None:
        self._cluster, self._name, self._handler = cluster, name, handler
        self._concurrency, self._timeout, self._stop = concurrency, timeout, stop
        self._stopping = threading.Event()
        self._pulling = Cancel()
        self._proven = False  # a pull has succeeded
        self._old_node_until = -math.inf
        self._failure: BaseException | None = None  # what run raises
        self._jobs: SimpleQueue[Lease | None] = SimpleQueue()
        self._idle_threads = threading.Semaphore(0)
        self._may_abandon = threading.Semaphore(MAX_ABANDONED)
        self._changed = threading.Condition()  # guards _busy
        self._busy = 0  # events that are running or being settled

    def run(self) -> None:
        pulled = threading.Event()
        try:
            _spawn(self._pull_until_stopped, pulled)
            # Not stop.wait: it takes a lock, on which a signal handler that calls stop.set would deadlock.
            while not self._stop.is_set() and not pulled.wait(STOP_CHECK_SECONDS):
                pass
        finally:  # also after KeyboardInterrupt; a second one does not wait
            self._stopping.set()
            with self._changed:
                self._changed.notify_all()
            pulled.wait(PULL_GRACE_SECONDS)
            self._pulling.set()
            pulled.wait(PULL_GRACE_SECONDS)  # if it is still connecting, it leases nothing any more
            with self._changed:
                self._changed.wait_for(lambda: self._busy == 0)
            self._jobs.put(None)
        if self._failure:
            raise self._failure

    def _stopped(self) -> bool:
        return self._stop.is_set() or self._stopping.is_set()

    def _pull_until_stopped(self, pulled: threading.Event) -> None:
        try:
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: self._busy < self._concurrency or self._stopped())
                    free = self._concurrency - self._busy
                if self._stopped():
                    return
                self._pull(min(free, MAX_PULL_EVENTS))
        except Canceled:
            pass
        except BaseException as error:  # noqa: BLE001 - run raises it
            self._failure = error
        finally:
            pulled.set()

    def _pull(self, limit: int) -> None:
        began, label = time.monotonic(), _truncate(f"{socket.gethostname()}:{os.getpid()}", MAX_LABEL_BYTES)
        gaps, leases = self._post("pull", {"limit": limit}, {"worker": label}, _read_pulled, cancel=self._pulling)
        self._proven = True
        for gap in gaps:
            log.warning("consumer %s: events are missing: %s", self._name, gap)
        for lease in leases:
            with self._changed:  # held, so that the thread cannot finish before it is counted
                _spawn(self._process, lease)
                self._busy += 1
        if not leases:
            pace_empty_poll(began, self._pulling)

    def _process(self, lease: Lease) -> None:
        event = lease.event
        where = f"consumer {self._name}, event {event.offset} of {event.topic}, attempt {event.attempt}"
        try:
            if self._stopped():
                self._settle("nack", lease, {"release": True})
            elif (failure := self._handle(lease)) is None:
                self._settle("ack", lease)  # even a lost lease succeeds, unless another worker has the event
            elif event._aborts and event._aborts[0].code != "handler_timeout":
                log.warning("%s: %s", where, event._aborts[0])  # the expiry has counted as the failure
            else:
                expected = isinstance(failure, Retry | DeadLetter) or event._aborts
                log.warning("%s: %s", where, _describe(failure), exc_info=None if expected else failure)
                self._settle("nack", lease, _nack_options(failure), {"error": _describe(failure)})
        except Error as error:
            log.warning("%s: the result was not stored: %s", where, error)
            if self._stopped() and error.code != "lease_lost":
                self._failure = self._failure or error
        finally:
            self._free_slot(lease)

    def _handle(self, lease: Lease) -> BaseException | None:
        """Runs the handler, extends the lease after each third of it, and returns the failure, if any."""
        if not self._idle_threads.acquire(blocking=False):
            _spawn(self._run_handlers)
        lease.handled.set_running_or_notify_cancel()
        self._jobs.put(lease)
        aborts, give_up = lease.event._aborts, time.monotonic() + self._timeout
        while True:
            wake = min(give_up, (time.monotonic() if aborts else lease.renewed) + lease.seconds / 3)
            if wait([lease.handled], wake - time.monotonic()).done:
                return lease.handled.exception()
            if (now := time.monotonic()) >= give_up:
                aborts.append(Error("handler_timeout", f"the handler timed out after {self._timeout:g} s"))
                return aborts[0]
            if not aborts:
                self._extend(lease, now, give_up)

    def _extend(self, lease: Lease, now: float, give_up: float) -> None:
        expiry = lease.renewed + lease.seconds
        try:
            self._post("extend", {"receipts": [lease.receipt]}, {}, _read_result, deadline=min(expiry, give_up))
            lease.renewed = now
        except Error as error:
            if error.temporary and give_up < expiry:
                wait([lease.handled], give_up - time.monotonic())  # the lease outlasts the handler's timeout
            else:
                lease.event._aborts.append(Error("lease_lost", f"the lease was not extended: {error}", 409))

    def _run_handlers(self) -> None:
        """Threads are reused, because applications keep connections in thread-local storage."""
        while lease := self._jobs.get():
            try:
                _arguments.check_finished("handler", self._handler(lease.event))
            except BaseException as error:  # noqa: BLE001 - even SystemExit only fails the attempt
                self._idle_threads.release()
                lease.handled.set_exception(error)
            else:
                self._idle_threads.release()
                lease.handled.set_result(None)
        self._jobs.put(None)

    def _free_slot(self, lease: Lease) -> None:
        """Python cannot kill a thread, so a handler that has timed out runs on beside the others."""
        while lease.handled.running() and not self._stopped():
            if self._may_abandon.acquire(blocking=False):
                lease.handled.add_done_callback(lambda _: self._may_abandon.release())
                break
            log.warning("consumer %s: %d handlers still run after their timeout", self._name, MAX_ABANDONED)
            self._stopping.wait(lease.seconds)
        with self._changed:
            self._busy -= 1
            self._changed.notify_all()

    def _settle(
        self, action: str, lease: Lease, fields: dict[str, Any] | None = None, newer: dict[str, str] | None = None
    ) -> None:
        body = {"receipts": [lease.receipt], **(fields or {})}
        self._post(action, body, newer or {}, _read_result, deadline=time.monotonic() + SETTLE_SECONDS)

    def _post(
        self,
        action: str,
        fields: dict[str, Any],
        newer: dict[str, str],
        read: Callable[[Any], T],
        *,
        deadline: float = math.inf,
        cancel: Cancel | None = None,
    ) -> T:
        """newer has the fields that nodes before 0.6 reject."""
        if time.monotonic() < self._old_node_until:
            newer = {}

        def request(failures: int) -> Request:
            hold = POLL_WAIT if action == "pull" and self._proven and not failures else 0  # a silent node is left soon
            body = _arguments.to_json("the request", fields | newer | ({"wait": f"{hold:g}s"} if hold else {}))
            path = f"/v1/consumers/{self._name}/{action}"
            return Request("POST", path, body, {"Content-Type": "application/json"}, hold)

        try:
            return self._cluster.call(
                request, read, deadline=deadline, cancel=cancel, proven=self._proven, background=True
            )
        except Error as error:
            if error.code != "bad_json" or not newer:
                raise
        self._old_node_until = time.monotonic() + OLD_NODE_SECONDS
        return self._post(action, fields, {}, read, deadline=deadline, cancel=cancel)


def _read_pulled(page: Any) -> tuple[list[Gap], list[Lease]]:
    return read_gaps(page), [_read_lease(envelope) for envelope in page["events"]]


def _read_lease(envelope: Any) -> Lease:
    fields = event_fields(envelope)
    event = LeasedEvent(attempt=envelope["attempt"], max_attempts=envelope.get("max_attempts"), **fields)
    return Lease(event, envelope["receipt"], max(envelope.get("lease_ms", 0) / 1000, 1))


def _read_result(response: Any) -> None:
    (result,) = response["results"]
    if problem := result.get("error"):
        raise read_problem(problem, RECEIPT_STATUS.get(problem["code"], 503))


def _nack_options(failure: BaseException) -> dict[str, Any]:
    if isinstance(failure, Retry):
        return {"delay": f"{math.ceil(failure.delay * 1000)}ms"}
    return {"dead": True} if isinstance(failure, DeadLetter) else {}


def _describe(failure: BaseException) -> str:
    """Returns one line of printable text, such as "ValueError: card declined"."""
    text = str(failure) if isinstance(failure, Retry | DeadLetter | Error) else ""
    text = text or "".join(traceback.format_exception_only(failure))
    printable = "".join(c if c.isprintable() else " " for c in text[:MAX_ERROR_BYTES])
    return _truncate(printable.strip(), MAX_ERROR_BYTES)


def _truncate(text: str, size: int) -> str:
    return text.encode(errors="replace")[:size].decode(errors="ignore")


def _spawn(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, name="pushd worker", daemon=True).start()
