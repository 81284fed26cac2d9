"""What the client raises, and what a handler raises to choose the fate of its event."""

from datetime import timedelta

LONGEST_DELAY_SECONDS = 12 * 3600  # that a nack accepts
UNIX_TIME_SECONDS = 10**9  # as a duration, over 31 years


class Error(Exception):
    """A failure with a stable code, such as "forbidden". "unreachable" means that no node responded.

    status is the HTTP status, or 0 without a response. retry_after is the wait in seconds that the node asked for.
    """

    _last_offset = 0  # of the topic, after offset_mismatch

    def __init__(self, code: str, detail: str, status: int = 0, retry_after: float = 0) -> None:
        super().__init__(code, detail)
        self.code = code
        self.detail = detail
        self.status = status
        self.retry_after = retry_after

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"

    @property
    def temporary(self) -> bool:
        """Whether the same call may succeed later."""
        return self.status in (0, 408, 425, 429) or self.status >= 500


class InvalidArgument(Error, TypeError, ValueError):
    """An argument that the client or a node would misread. Nothing was sent."""

    def __init__(self, detail: str, code: str = "bad_request") -> None:
        super().__init__(code, detail, 400)
        self.args = (detail, code)  # for pickle


class ProxyError(Error):
    """A refusal that is not pushd's. A proxy without a backend may return any status."""


class Retry(Exception):
    """Raised by a handler to fail the attempt, and to retry after delay seconds, at most 12 hours."""

    def __init__(self, delay: float | timedelta, reason: str = "") -> None:
        seconds = delay.total_seconds() if isinstance(delay, timedelta) else delay
        if not is_number(seconds) or not seconds < UNIX_TIME_SECONDS:
            raise InvalidArgument(f"Retry: delay is {delay!r:.80}, want seconds from now or a timedelta")
        super().__init__(delay, reason)
        self.delay = min(max(seconds, 0), LONGEST_DELAY_SECONDS)
        self.reason = reason

    def __str__(self) -> str:
        return str(self.reason) or f"the handler asked for a retry in {self.delay:g} s"


class DeadLetter(Exception):
    """Raised by a handler to dead-letter its event without further attempts."""


def is_number(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)
