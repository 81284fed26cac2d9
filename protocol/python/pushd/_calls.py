"""The calls of both clients. Each checks its arguments before it sends anything."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any
from urllib.parse import urlencode
from uuid import uuid4

from . import _arguments
from ._cluster import CHANGE_TIMEOUT, LONGEST_REQUEST_TIMEOUT, Cluster
from ._errors import Error, InvalidArgument
from ._events import Published, Scheduled, read_ended, read_no_content, read_published, read_scheduled
from ._steps import Request, Steps


def publish(
    cluster: Cluster, topic: object, data: object, type: object, id: object, headers: object, schedule: dict[str, str]
) -> Steps[Published | Scheduled]:
    path = f"/v1/topics/{_arguments.topic(topic)}/events"
    body, content_type = _arguments.payload(data)
    query = {"id": _arguments.label("id", uuid4() if id is None else id)}
    if type is not None:
        query["type"] = _arguments.label("type", type)
    # The oldest nodes ignore the query.
    head = {f"Pushd-Event-{name.title()}": v for name, v in query.items() if _arguments.VISIBLE.fullmatch(v)}
    if headers is not None:
        query |= _arguments.header_parameters(headers)
    request = Request("POST", f"{path}?{urlencode(query | schedule)}", body, head | {"Content-Type": content_type})
    read: Callable[[Any], Published | Scheduled] = read_scheduled if schedule else read_published
    return cluster.send(request, read)


def end(cluster: Cluster, topic: object, data: object) -> Steps[Published]:
    path = f"/v1/topics/{_arguments.topic(topic)}/end"
    if data is None:
        return cluster.send(Request("POST", path), read_ended)
    body, content_type = _arguments.payload(data)
    return cluster.send(Request("POST", path, body, {"Content-Type": content_type}), read_ended)


def cancel_scheduled(cluster: Cluster, topic: object, key: object) -> Steps[bool]:
    query = {"schedule_key": _arguments.label("key", key)}
    path = f"/v1/topics/{_arguments.topic(topic)}/scheduled?{urlencode(query)}"
    request = Request("DELETE", path, headers={"Idempotency-Key": str(uuid4())}, any_response=True)
    try:
        yield from cluster.send(request, read_no_content)
    except Error as error:
        if error.code == "no_such_schedule":
            return False
        raise
    return True


def request(
    cluster: Cluster, path: str, method: str, body: object, headers: object, timeout: float | timedelta | None
) -> Steps[Any]:
    path, method = _arguments.request_path(path), _arguments.request_method(method)
    head = {} if headers is None else _arguments.request_headers(headers)
    changes = method not in ("GET", "HEAD")
    content = None
    if body is not None:
        if not changes:
            raise InvalidArgument(f'a {method} has no body; pass a method, such as method="POST"')
        content, content_type = _arguments.encode("body", body)
        head.setdefault("Content-Type", content_type)
    limit = CHANGE_TIMEOUT if changes else None
    if timeout is not None:
        limit = min(_arguments.seconds("timeout", timeout), LONGEST_REQUEST_TIMEOUT)
    request = Request(method, path, content, head, timeout=limit, once=changes, any_response=True)
    return cluster.send(request, lambda result: result)
