"""The driver of AsyncClient, which performs the steps of the shared rules on the event loop."""

import asyncio
import inspect
import math
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from .. import _arguments, _cluster
from .._cluster import FIRST_PAUSE, Token, token_failure, token_overdue
from .._errors import Error
from .._route import Route
from .._steps import GetToken, Send, Step, Steps
from .tasks import CLEANUP_SECONDS, Tasks, join, stop

MAX_TOKEN_CALLS = 4  # that run at once; a further one cancels the oldest

T = TypeVar("T")


class Tokens:
    """The token in use. Requests that need a new one share one call of the function, until it is overdue."""

    def __init__(self, token: str | Callable[[], object] | None, tasks: Tasks) -> None:
        if callable(token):
            _arguments.check_callback("token", token)
        self._token = Token(token)
        self._tasks = tasks
        self._calls: list[asyncio.Task[None]] = []
        self._overdue = -math.inf  # when the last call is

    async def current(self, step: GetToken) -> str:
        if self._token.is_due(step.refused):
            self._renew()
            timeout = min(self._overdue, step.deadline) - time.monotonic()
            finished, _ = await asyncio.wait(
                self._calls, timeout=max(timeout, FIRST_PAUSE), return_when=asyncio.FIRST_COMPLETED
            )
            if self._token.is_due(step.refused):
                call = next((call for call in finished if not call.cancelled()), None)
                if not call:
                    raise token_overdue()
                call.result()
        return self._token.value or ""

    def _renew(self) -> None:
        """Calls the function in a task of its own, which the cancellation of one request does not affect."""
        running = bool(self._calls) and not self._calls[-1].done() and time.monotonic() < self._overdue
        self._calls = [call for call in self._calls if not call.done()]
        if running:
            return
        if len(self._calls) == MAX_TOKEN_CALLS:
            self._calls.pop(0).cancel()
        self._calls.append(self._tasks.spawn(self._fetch()))
        self._overdue = time.monotonic() + _cluster.TOKEN_TIMEOUT

    async def _fetch(self) -> None:
        stale = self._token.value
        with token_failure():
            result = self._token.fetch()
            if inspect.isawaitable(result):
                result = await result
        _arguments.check_awaited("token", result)
        self._token.replace(stale, result)


class Driver:
    def __init__(self, routes: list[Route], token: str | Callable[[], object] | None) -> None:
        try:
            from .http import Node
        except ImportError as error:
            message = "AsyncClient needs aiohttp; install pushd with its extra: pushd[asyncio]"
            raise ModuleNotFoundError(message, name=error.name) from error
        self.tasks = Tasks()
        self._nodes = [Node(route, self.tasks) for route in routes]
        self._tokens = Tokens(token, self.tasks)

    async def run(self, steps: Steps[T]) -> T:
        self.tasks.check_open()
        try:
            step = next(steps)
            while True:
                resume: Callable[..., Step] = steps.send
                try:
                    result = await self._perform(step)
                except Error as error:
                    resume, result = steps.throw, error
                if self.tasks.closed:  # temporary, because the request may have had its effect
                    raise Error("closed", "the client was closed during the call")
                step = resume(result)
        except StopIteration as finished:
            value: T = finished.value
            return value

    async def close(self) -> None:
        """Interrupts every call, and waits until the tasks and sockets are gone."""
        self.tasks.closed = True
        for node in self._nodes:
            node.abort()
        interrupted = set(self.tasks.running)
        for task in interrupted:
            task.cancel()
        try:
            if interrupted:  # the application's code may ignore its cancellation
                await asyncio.wait(interrupted, timeout=CLEANUP_SECONDS)
        finally:
            for node in self._nodes:
                await node.close()
        await asyncio.sleep(0)  # in which the transports close their sockets

    def _perform(self, step: Step) -> Awaitable[object]:
        if isinstance(step, GetToken):
            return self._tokens.current(step)
        if isinstance(step, Send):
            return self._nodes[step.node].exchange(step)
        return self._pause(step.seconds)

    async def _pause(self, seconds: float) -> None:
        sleeping = self.tasks.spawn(asyncio.sleep(seconds))  # a task, so that close interrupts it
        try:
            await join(sleeping)
        finally:
            await stop(sleeping)
