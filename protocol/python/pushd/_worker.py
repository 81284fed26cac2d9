"""The worker behind Client.consume.

The caller's thread watches stop, and one thread pulls. Each event has a thread that extends its lease and stores its
result, while its handler runs on a thread of a pool.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from queue import SimpleQueue
from typing import TypeVar

from . import _arguments
from ._blocking import Canceled, Driver
from ._cluster import POLL_WAIT, Cluster, log
from ._events import LeasedEvent
from ._http import Cancel
from ._leases import PULL_GRACE_SECONDS, SETTLE_SECONDS, STOP_CHECK_SECONDS, Consumer, Lease, Options
from ._steps import Steps

MAX_ABANDONED = 100  # handlers that still run after their timeout; further ones keep their slot

T = TypeVar("T")


class Worker:
    """One call of Client.consume."""

    def __init__(
        self, driver: Driver, cluster: Cluster, handler: Callable[[LeasedEvent], object], options: Options
    ) -> None:
        self._driver, self._handler, self._options = driver, handler, options
        self._consumer = Consumer(cluster, options, POLL_WAIT, SETTLE_SECONDS)
        self._stopping = threading.Event()
        self._pulling = Cancel()
        self._jobs: SimpleQueue[tuple[LeasedEvent, Future[None]] | None] = SimpleQueue()
        self._idle_threads = threading.Semaphore(0)
        self._may_abandon = threading.Semaphore(MAX_ABANDONED)
        self._changed = threading.Condition()  # guards _busy
        self._busy = 0  # events that are running or being settled

    def run(self) -> None:
        pulled = threading.Event()
        try:
            _spawn(self._pull_until_stopped, pulled)
            # Not stop.wait: it takes a lock, on which a signal handler that calls stop.set would deadlock.
            while not self._consumer.stopped and not pulled.wait(STOP_CHECK_SECONDS):
                pass
        finally:  # also after KeyboardInterrupt; a second one does not wait
            self._consumer.stopping = True
            self._stopping.set()
            with self._changed:
                self._changed.notify_all()
            pulled.wait(PULL_GRACE_SECONDS)
            self._pulling.set()
            pulled.wait(PULL_GRACE_SECONDS)  # if it is still connecting, it leases nothing any more
            with self._changed:
                self._changed.wait_for(lambda: self._busy == 0)
            self._jobs.put(None)
        if self._consumer.failure:
            raise self._consumer.failure

    def _run(self, steps: Steps[T], cancel: Cancel | None = None) -> T:
        return self._driver.run(steps, cancel, background=True)

    def _pull_until_stopped(self, pulled: threading.Event) -> None:
        try:
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: self._busy < self._options.concurrency or self._consumer.stopped)
                    free = self._options.concurrency - self._busy
                if self._consumer.stopped:
                    return
                for lease in self._run(self._consumer.pull(free), self._pulling):
                    with self._changed:  # held, so that the thread cannot finish before it is counted
                        _spawn(self._process, lease)
                        self._busy += 1
        except Canceled:
            pass
        except BaseException as error:  # noqa: BLE001 - run raises it
            self._consumer.failure = error
        finally:
            pulled.set()

    def _process(self, lease: Lease) -> None:
        handled: Future[None] = Future()
        try:
            admitted = self._run(self._consumer.admit(lease))
            if admitted:
                self._run(self._consumer.finish(lease, self._handle(lease, handled)))
        finally:
            self._free_slot(lease, handled)

    def _handle(self, lease: Lease, handled: Future[None]) -> BaseException | None:
        """Runs the handler, keeps its lease, and returns the failure, if any."""
        if not self._idle_threads.acquire(blocking=False):
            _spawn(self._run_handlers)
        handled.set_running_or_notify_cancel()
        self._jobs.put((lease.event, handled))
        self._consumer.begin(lease)
        while not wait([handled], lease.seconds_until_due()).done:
            self._run(self._consumer.keep(lease))
            if lease.timed_out:
                return lease.abort
        return handled.exception()

    def _run_handlers(self) -> None:
        """Threads are reused, because applications keep connections in thread-local storage."""
        while job := self._jobs.get():
            event, handled = job
            try:
                _arguments.check_finished("handler", self._handler(event))
            except BaseException as error:  # noqa: BLE001 - even SystemExit only fails the attempt
                self._idle_threads.release()
                handled.set_exception(error)
            else:
                self._idle_threads.release()
                handled.set_result(None)
        self._jobs.put(None)

    def _free_slot(self, lease: Lease, handled: Future[None]) -> None:
        """Python cannot kill a thread, so a handler that has timed out runs on beside the others."""
        while handled.running() and not self._consumer.stopped:
            if self._may_abandon.acquire(blocking=False):
                handled.add_done_callback(lambda _: self._may_abandon.release())
                break
            log.warning("consumer %s: %d handlers still run after their timeout", self._options.name, MAX_ABANDONED)
            self._stopping.wait(lease.seconds)
        with self._changed:
            self._busy -= 1
            self._changed.notify_all()


def _spawn(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, name="pushd worker", daemon=True).start()
