"""A worker of the Python client reports gaps only to the log."""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pushd


@contextmanager
def watch_gaps(consumer: str, on_gap: Callable[[pushd.Gap], None]) -> Iterator[None]:
    """Passes on the gaps that are logged for a consumer."""

    def inspect(record: logging.LogRecord) -> bool:
        match record.args:
            case (name, pushd.Gap() as gap) if name == consumer:
                on_gap(gap)
        return True

    log = logging.getLogger("pushd")
    log.addFilter(inspect)
    try:
        yield
    finally:
        log.removeFilter(inspect)
