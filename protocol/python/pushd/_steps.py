"""The I/O that the shared rules ask for.

A rule that needs I/O is a generator of steps. Each client has a driver, which performs a step, and sends its result
into the generator or throws its Error there.
"""

from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


@dataclass(slots=True)
class Request:
    """A request that any node can serve."""

    method: str
    path: str
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0  # seconds for which the node may hold back its response
    timeout: float | None = None  # seconds of silence; replaces the wait and the client's own limit
    once: bool = False  # it is not safe to repeat after a node may have seen it
    any_response: bool = False  # the response need not be JSON


class Headers(Protocol):
    def get(self, name: str, default: str, /) -> str: ...


@dataclass(slots=True)
class Response:
    status: int
    headers: Headers
    body: bytes


class Unsent(OSError):
    """There was no connection, so the node has not seen the request."""


@dataclass(slots=True)
class GetToken:
    """Results in the token, after replacing it if it is the one that a node has refused."""

    refused: str | None
    deadline: float  # of the call


@dataclass(slots=True)
class Send:
    """Results in a Response. Without one, the driver throws the Error that unreachable returns."""

    node: int
    request: Request
    token: str
    timeout: float  # seconds to connect

    @property
    def silence(self) -> float:
        """For how many seconds the connected node may be silent."""
        return self.request.timeout or self.timeout + self.request.wait


@dataclass(slots=True)
class Pause:
    seconds: float


Step = GetToken | Send | Pause
Steps = Generator[Step, Any, T]
