"""The erasure of stored events, for both clients."""

from collections.abc import Mapping, Sequence
from typing import Any

from . import _arguments
from ._cluster import Cluster
from ._errors import InvalidArgument
from ._events import Event, Published, read_no_content
from ._steps import Request, Steps

MAX_ERASED_EVENTS = 1000

Erasable = Event | Published | Mapping[str, Any]


def erase(cluster: Cluster, events: object) -> Steps[None]:
    """Takes no arbitrary iterable, because a subscription is one and would never finish."""
    items = events if isinstance(events, Sequence) and not isinstance(events, str | bytes) else [events]
    places = [_place(item) for item in items]
    if not 1 <= len(places) <= MAX_ERASED_EVENTS:
        raise InvalidArgument(f"erase takes 1 to {MAX_ERASED_EVENTS} events, not {len(places)}")
    topic, epoch, _ = places[0]
    if any(place[:2] != (topic, epoch) for place in places):
        raise InvalidArgument("the events must have one topic and epoch; call erase for each")
    body = _arguments.to_json("events", {"epoch": epoch, "offsets": [offset for _, _, offset in places]})
    headers = {"Content-Type": "application/json"}
    return cluster.send(Request("POST", f"/v1/topics/{topic}/erase", body, headers, any_response=True), read_no_content)


def _place(event: object) -> tuple[str, int, int]:
    """Returns the topic, the epoch and the offset."""
    fields = vars(event) if isinstance(event, Event | Published) else event
    if not isinstance(fields, Mapping):
        raise InvalidArgument(f"erase takes an Event, a Published or a list of them, not {_arguments.describe(event)}")
    for name in ("epoch", "offset"):
        value = fields.get(name)
        if type(value) is not int or value < 1:
            raise InvalidArgument(f"{name} is {value!r:.80}, want the positive int that a stored event has")
    return _arguments.topic(fields.get("topic")), fields["epoch"], fields["offset"]
