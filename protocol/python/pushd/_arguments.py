"""Converts what applications pass in. Whatever could be misread raises InvalidArgument."""

import inspect
import json
import math
import re
from collections.abc import Callable, Coroutine, Iterable, Mapping
from concurrent.futures import Future
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from typing import Any
from urllib.parse import urlsplit
from uuid import UUID

from ._errors import InvalidArgument, is_number

MAX_TOPIC_BYTES = 255
MAX_PAYLOAD_BYTES = 2_000_000
MAX_DELAY_SECONDS = 366 * 86400
METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE")
OWN_HEADERS = ("Authorization", "Content-Length", "Transfer-Encoding")
TOPIC = re.compile(r"\$?([\w:~@=-]+\.)*[\w:~@=-]+", re.ASCII)
PATTERN = re.compile(r"\$\*\*|(\$(?!\*))?((\*|[\w:~@=-]+)\.)*(\*\*?|[\w:~@=-]+)", re.ASCII)
VISIBLE = re.compile(r"[!-~]+")  # what an HTTP header or a URL carries unchanged
LOOPBACK = re.compile(r"(localhost|127(\.\d+){3}|\[::1\]):\d+(/|$)", re.IGNORECASE)


def describe(value: object) -> str:
    """Names the type of a wrong argument, and the likely mistake."""
    kind = type(value).__name__
    if inspect.isawaitable(value):
        return f'{kind}; "await" is missing'
    return f"{kind}; call it" if inspect.isasyncgenfunction(value) else kind


def text(name: str, value: object) -> str:
    """Returns a plain str, also for a subclass that prints differently, such as an Enum's member."""
    if not isinstance(value, str):
        raise InvalidArgument(f"{name} must be a str, not {describe(value)}")
    try:
        return value.encode().decode()
    except UnicodeEncodeError:
        raise InvalidArgument(f"{name} has a surrogate, which UTF-8 cannot encode") from None


def identifier(name: str, value: object) -> str:
    if isinstance(value, int) and not isinstance(value, bool):
        return str(int(value))
    return str(value) if isinstance(value, UUID) else text(name, value)


def label(name: str, value: object) -> str:
    """Returns an identifier that is not empty. Nodes read an empty one as absent."""
    if result := identifier(name, value):
        return result
    raise InvalidArgument(f"{name} must not be empty")


def texts(name: str, value: object) -> list[str]:
    """Returns the items of a list. A str is one item."""
    if isinstance(value, str | bytes | Mapping) or not isinstance(value, Iterable):
        value = [value]
    return [text(name, item) for item in value]


def topic(value: object, syntax: re.Pattern[str] = TOPIC) -> str:
    name = text("topic", value)
    if len(name) > MAX_TOPIC_BYTES or not syntax.fullmatch(name):
        raise InvalidArgument(
            f"{name[:80]!r} is not a topic{' or pattern' if syntax is PATTERN else ''}: want up to 255 bytes of "
            "segments separated by dots; use escape_segment for text such as a user's id",
            "bad_topic",
        )
    return name


def seconds(name: str, value: float | timedelta) -> float:
    result = value.total_seconds() if isinstance(value, timedelta) else value
    if not is_number(result) or not result > 0:
        raise InvalidArgument(f"{name} is {value!r:.80}, want a positive number of seconds or a timedelta")
    return result


def start_position(after: object) -> str:
    if after is None:
        return "latest"
    if isinstance(after, datetime) and after.utcoffset() is not None:
        return "@" + after.isoformat()
    if isinstance(after, int) and after < 0:
        return str(int(after))
    if isinstance(after, str) and after:
        return text("after", after)
    raise InvalidArgument(
        f'after is {after!r:.80}, want a cursor, "earliest", "latest", -10, "@10m" or a datetime with a time zone',
        "bad_cursor",
    )


def schedule_parameters(delay: float | timedelta | None, publish_at: object, key: object) -> dict[str, str]:
    """Returns the query parameters that schedule an event, or none for an ordinary publish."""
    if delay is None and publish_at is None:
        if key is not None:
            raise InvalidArgument("schedule_key needs delay or publish_at")
        return {}
    if delay is not None and publish_at is not None:
        raise InvalidArgument("pass delay or publish_at, not both")
    parameters = {"publish_at": _publish_at(publish_at)} if delay is None else {"delay": _delay(delay)}
    if key is not None:
        parameters["schedule_key"] = label("schedule_key", key)
    return parameters


def _delay(value: float | timedelta) -> str:
    """Always has a unit: nodes read a bare 0 as an ordinary publish."""
    length = value.total_seconds() if isinstance(value, timedelta) else value
    if not is_number(length) or not 0 <= length <= MAX_DELAY_SECONDS:
        raise InvalidArgument(f"delay is {value!r:.80}, want a number of seconds or a timedelta, from 0 to 366 days")
    return f"{math.ceil(round(length * 1000, 3))}ms"  # round removes the error of floating point


def _publish_at(value: object) -> str:
    if not isinstance(value, datetime) or value.utcoffset() is None:
        raise InvalidArgument(f"publish_at is {value!r:.80}, want a datetime with a time zone")
    return value.isoformat()


def payload(data: object) -> tuple[bytes, str]:
    """Returns an event's body and its content type."""
    body, content_type = encode("data", data)
    if len(body) > MAX_PAYLOAD_BYTES:
        raise InvalidArgument(f"data has {len(body)} bytes, and no node accepts over 2 MB", "payload_too_large")
    return body, content_type


def encode(name: str, value: object) -> tuple[bytes, str]:
    """Returns a request's body and its content type."""
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value), "application/octet-stream"
    if isinstance(value, str):
        return text(name, value).encode(), "text/plain"
    return to_json(name, value), "application/json"


def to_json(name: str, value: object) -> bytes:
    try:
        return json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":"), default=_plain).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidArgument(f"JSON cannot represent {name}: {error}", "bad_json") from None


def _plain(value: object) -> object:
    """Converts the types of database columns that JSON lacks."""
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, timedelta):
        sign, length = "-" if value.days < 0 else "", abs(value)
        fraction = f".{length.microseconds:06}" if length.microseconds else ""
        return f"{sign}P{length.days}DT{length.seconds}{fraction}S"
    if isinstance(value, Decimal | UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if inspect.isawaitable(value):
        raise TypeError(f"it has a {describe(value)}")
    raise TypeError(f"convert the {type(value).__name__} to a dict, a list, a str or a number")


def request_path(value: object) -> str:
    path = text("path", value)
    if not path.startswith("/") or not VISIBLE.fullmatch(path) or "#" in path:  # not quoted: it may hold a credential
        raise InvalidArgument('path must be one such as "/v1/cluster"; escape its values with urllib.parse.quote')
    return path


def request_method(value: object) -> str:
    method = text("method", value).upper()
    if method not in METHODS:
        raise InvalidArgument(f"method is {method[:80]!r}, want one of {', '.join(METHODS)}")
    return method


def request_headers(headers: object) -> dict[str, str]:
    """Returns HTTP headers with their names in title case, so that they replace the defaults."""
    if not isinstance(headers, Mapping):
        raise InvalidArgument(f"headers must be a dict, not {type(headers).__name__}")
    result = {text("a header's name", name).title(): text("a header's value", v) for name, v in headers.items()}
    for name, value in result.items():
        if not re.fullmatch(r"[\w.-]+", name, re.ASCII) or not re.fullmatch("[ -~]*", value):
            raise InvalidArgument(f"header {name[:80]!r} must have a name of A-Z 0-9 _ . - and a printable ASCII value")
        if name in OWN_HEADERS:
            raise InvalidArgument(f"the client sets the header {name} itself")
    return result


def header_parameters(headers: object) -> dict[str, str]:
    """Returns an event's headers as query parameters, which unlike HTTP headers carry any text."""
    if not isinstance(headers, Mapping):
        raise InvalidArgument(f"headers must be a dict, not {type(headers).__name__}")
    return {
        "header." + text("a header's name", name): identifier(f"header {name!r:.80}", value)
        for name, value in headers.items()
        if value is not None
    }


def check_function(name: str, function: Any, *parameters: str) -> None:
    """Checks that calling function with these parameters runs it."""
    if _is(inspect.iscoroutinefunction, function) or _is_generator(function):
        raise _deferred(name)
    check_callback(name, function, *parameters)


def check_callback(name: str, function: Any, *parameters: str) -> None:
    """Like check_function, but function may be async."""
    want = f"{name} must be a function that can be called as {name}({', '.join(parameters)})"
    if not callable(function):
        raise InvalidArgument(f"{want}, not {describe(function)}")
    if _is_generator(function):
        raise InvalidArgument(f"{name} must not be a generator")
    try:
        signature = inspect.signature(function, follow_wrapped=False)
    except (TypeError, ValueError):
        return  # some builtins have no signature, nor has an AsyncMock in older versions of Python
    try:
        signature.bind(*parameters)
    except TypeError as error:
        raise InvalidArgument(f"{want}: {error}") from None


def check_async(name: str, function: Any, *parameters: str) -> None:
    """Like check_function, but function must be async. If it may return a coroutine, only its result can tell."""
    check_callback(name, function, *parameters)
    while not _is(inspect.iscoroutinefunction, function) and not _forwards(function):
        function = function.func if isinstance(function, partial) else getattr(function, "__wrapped__", None)
        if function is None:
            raise not_async(name)


def not_async(name: str) -> InvalidArgument:
    return InvalidArgument(
        f'{name} must be async, or it would block the event loop; define it with "async def", '
        "and run blocking calls with asyncio.to_thread"
    )


def check_finished(name: str, result: object) -> None:
    """Checks that a callback has done its work, instead of returning work that nobody waits for."""
    if _is_unfinished(result):
        raise _deferred(name)
    if isinstance(result, Future):
        raise InvalidArgument(f"{name} returned a Future; wait for it with result()")


def check_awaited(name: str, result: object) -> None:
    """Like check_finished, for a callback that may be async."""
    if _is_unfinished(result) or isinstance(result, Future):
        raise InvalidArgument(f'{name} returned a {type(result).__name__} instead of running it; "await" is missing')


def token(value: object) -> str:
    result = text("token", value).strip().strip("\ufeff")
    if result and not VISIBLE.fullmatch(result):
        raise InvalidArgument('token must be one word of ASCII, without "Bearer"', "bad_token")
    return result


def node_urls(value: object) -> list[str]:
    urls = [_node_url(url.strip()) for item in texts("url", value) for url in item.split(",")]
    if not urls:
        raise InvalidArgument("url must name at least one node")
    return urls


def _node_url(url: str) -> str:
    # Guessing http for another host could send the token in clear text.
    url = "http://" + url if LOOPBACK.match(url) else re.sub(r"(?i)^ws(s?):", r"http\1:", url)
    if re.search("[@?#]", url):  # not quoted, since it may hold a credential
        raise InvalidArgument("url must not have a user, a query or a fragment; pass a credential as token")
    try:
        parts = urlsplit(url)
        host = (parts.hostname or "").encode("idna")
        if VISIBLE.fullmatch(url) and parts.scheme in ("http", "https") and host and parts.port != 0:
            return parts.geturl().rstrip("/")
    except ValueError:
        pass
    raise InvalidArgument(f"url is {url[:80]!r}, want one such as https://push.example.com or http://127.0.0.1:7340")


def _is(test: Callable[[object], bool], function: object) -> bool:
    return callable(function) and (test(function) or test(type(function).__call__))


def _is_generator(function: object) -> bool:
    return _is(inspect.isasyncgenfunction, function) or _is(inspect.isgeneratorfunction, function)


def _forwards(function: object) -> bool:
    """Whether it is a lambda that refers to anything, or a decorator's wrapper(*args) around an async function."""
    if not inspect.isfunction(function):
        return False
    if function.__name__ == "<lambda>":
        return bool(function.__code__.co_names or function.__closure__ or function.__defaults__)
    if not function.__code__.co_flags & inspect.CO_VARARGS:
        return False
    try:
        names = inspect.getclosurevars(function)
    except ValueError:  # a variable is not assigned yet
        return False
    return any(inspect.iscoroutinefunction(value) for value in (*names.nonlocals.values(), *names.globals.values()))


def _is_unfinished(result: object) -> bool:
    if isinstance(result, Coroutine):
        result.close()  # or Python warns a second time
    return inspect.isawaitable(result) or inspect.isasyncgen(result) or inspect.isgenerator(result)


def _deferred(name: str) -> InvalidArgument:
    return InvalidArgument(f"{name} must not be async or a generator; pushd.AsyncClient takes async functions")
