"""The rules of resumable streams, which do no I/O. protocol/wire/testdata/streams.json has their test vectors.

A stream is a topic: a start event, chunks that are JSON strings, and an end with the outcome. A plain writer ends each
event's id with its intended offset, so that readers notice a lost chunk. A start event with the payload "restart"
begins the text again.
"""

import codecs
import json
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Literal
from urllib.parse import urlencode
from uuid import uuid4

from . import _arguments, _calls
from ._cluster import RESPONSE_TIMEOUT, Cluster
from ._errors import Error, InvalidArgument
from ._events import ERASED_TYPE, Event, Gap, Published, read_ended, read_event, read_published
from ._pages import Pages
from ._steps import Request, Steps

MAX_EVENT_CHARACTERS = 8192
MAX_UNACKNOWLEDGED_CHUNKS = 512  # then the writer stops reading its source
MAX_UNACKNOWLEDGED_CHARACTERS = 8 * MAX_EVENT_CHARACTERS
JOIN_SECONDS = 0.02  # between the starts of two requests, unless there is a backlog
HEARTBEAT_SECONDS = 5.0  # a reader misses one that falls between its polls
RESTART = "restart"  # the payload of a start event that replaces the text

Outcome = Literal["complete", "stopped"]


class Outbox:
    """The text that a writer has not yet stored, and its requests, of which one runs at a time."""

    def __init__(self, cluster: Cluster, topic: object) -> None:
        self.topic = _arguments.topic(topic)
        self._cluster = cluster
        self._path = f"/v1/topics/{self.topic}/events"
        self._writer = uuid4()
        self._offset = 0  # of the last event stored, which each further request requires to be the topic's last
        self._first = self._epoch = 0  # the offset and the epoch of this writer's start
        self._chunks: deque[str] = deque()  # each fits into an event
        self._characters = 0
        self._last_chunk = self._last_request = 0.0  # when each was sent

    @property
    def empty(self) -> bool:
        return not self._chunks

    @property
    def full(self) -> bool:
        return len(self._chunks) >= MAX_UNACKNOWLEDGED_CHUNKS or self._characters >= MAX_UNACKNOWLEDGED_CHARACTERS

    def add(self, chunk: object) -> None:
        if not isinstance(chunk, str):
            raise InvalidArgument(f"a chunk must be a str, not {_arguments.describe(chunk)}")
        starts = range(0, len(chunk) or 1, MAX_EVENT_CHARACTERS)  # an empty chunk counts, or they could come forever
        self._chunks.extend(chunk[start : start + MAX_EVENT_CHARACTERS] for start in starts)
        self._characters += len(chunk)

    def seconds_until_due(self) -> float:
        """Returns when send has something to do."""
        if self.full or self._characters >= MAX_EVENT_CHARACTERS:
            return 0
        due = self._last_request + HEARTBEAT_SECONDS if self.empty else self._last_chunk + JOIN_SECONDS
        return due - time.monotonic()

    def claim(self) -> Steps[Pages | Outcome]:
        """Returns a subscription to restarts and the end, or the outcome of a stream that is not to be written."""
        try:
            start = yield from self._append(None, {}, type="start")
        except Error as error:
            if error.code not in ("offset_mismatch", "topic_ended"):
                raise
        else:
            return self._begin(start)
        last, _ = yield from last_event(self._cluster, self.topic)
        if last and last.end and last.offset == 1:
            return "stopped"
        raise Error("stream_exists", f"the stream {self.topic} already exists", 409)

    def send(self) -> Steps[None]:
        """Stores the oldest chunks as one event. Without any text, it sends a heartbeat if that is due."""
        count = size = 0
        for chunk in self._chunks:
            if size + len(chunk) > MAX_EVENT_CHARACTERS:
                break
            count, size = count + 1, size + len(chunk)
        if size:
            self._last_chunk = time.monotonic()
            text = "".join(self._chunks[n] for n in range(count))
            body = json.dumps(text, ensure_ascii=False).encode(errors="backslashreplace")  # of half a surrogate pair
            stored = yield from self._fenced(self._append(body, {"Content-Type": "application/json"}))
            if stored.offset != self._offset:
                raise self._disturbed()
        elif time.monotonic() >= self._last_request + HEARTBEAT_SECONDS:
            yield from self._heartbeat()
        self._characters -= size
        for _ in range(count):
            self._chunks.popleft()

    def complete(self) -> Steps[Outcome]:
        ended = yield from self._end("complete")
        if ended.duplicate:  # of another party's end, or of an earlier attempt
            last, _ = yield from last_event(self._cluster, self.topic, known=lambda event: event.offset >= ended.offset)
            if not last or last.data != "complete":
                return "stopped"
        return "complete"

    def fail(self) -> Steps[object]:
        return self._end("failed")

    def outcome(self) -> Steps[Outcome]:
        """Returns the outcome of a stream whose topic has ended while it was written."""
        yield from ()
        return "stopped"

    def _begin(self, start: Published) -> Pages:
        self._first, self._epoch = start.offset, start.epoch
        return Pages(self._cluster, self.topic, start.cursor, types="start")  # an end passes every filter

    def _disturbed(self) -> Error:
        return Error("stream_failed", f"the stream {self.topic} was deleted or has a second writer", 409)

    def _fenced(self, conditional: Steps[Published]) -> Steps[Published]:
        try:
            return (yield from conditional)
        except Error as error:
            if error.code != "offset_mismatch":
                raise
        raise (yield from self._displaced())

    def _displaced(self) -> Steps[Error]:
        """Returns why the topic's last event is not this writer's."""
        with suppress(Error):
            if (yield from self._replaced()):
                return restarted(self.topic)
        return self._disturbed()

    def _replaced(self, last_offset: int = 0) -> Steps[bool]:
        """Without a later restart, it raises if the topic was deleted. Expired events leave a last_offset."""
        last, _ = yield from last_event(self._cluster, self.topic, known=lambda _: False)  # from a current replica
        restart = yield from last_restart(self._cluster, self.topic)
        if restart and restart.offset > self._first:
            return True
        deleted = last.epoch != self._epoch if last else last_offset == 0
        if deleted:
            raise self._disturbed()
        return False

    def _append(self, body: bytes | None, headers: dict[str, str], **query: str) -> Steps[Published]:
        self._last_request = time.monotonic()
        path = f"{self._path}?{urlencode({'id': f'{self._writer}.{self._offset + 1}'} | query)}"
        request = Request("POST", path, body, headers | {"If-Match": f'"{self._offset}"'})
        stored = yield from self._cluster.send(request, read_published)
        self._offset += 1
        return stored

    def _heartbeat(self) -> Steps[None]:
        """The payload is empty, so that a page which appends every event's data is unaffected."""
        self._last_request = time.monotonic()
        request = Request("POST", self._path + "?type=heartbeat", None, {"Pushd-Ack": "none"}, any_response=True)
        try:
            yield from self._cluster.call(lambda _: request, str, deadline=self._last_request + RESPONSE_TIMEOUT)
        except Error as error:  # the next one replaces it
            if error.code == "topic_ended":
                raise

    def _end(self, outcome: str) -> Steps[Published]:
        """If it is refused, as without the permission end, an event of the type failed tells the readers."""
        try:
            ended = yield from self._end_unless_replaced(outcome)
        except Error as error:
            if not error.temporary:
                with suppress(Error):
                    yield from _calls.publish(self._cluster, self.topic, "", "failed", None, None, {})
            raise
        if isinstance(ended, Error):
            raise ended
        return ended

    def _end_unless_replaced(self, outcome: str) -> Steps[Published | Error]:
        """Raises if the end is refused, and returns any other error."""
        try:
            return (yield from self._conditional_end(outcome))
        except Error as error:
            if error.code != "offset_mismatch":
                raise
            last_offset = error._last_offset
        try:
            replaced = yield from self._replaced(last_offset)
        except Error:  # the text may be another writer's
            ended = yield from _calls.end(self._cluster, self.topic, "failed")
            return ended if outcome == "failed" else self._disturbed()
        return restarted(self.topic) if replaced else (yield from _calls.end(self._cluster, self.topic, outcome))

    def _conditional_end(self, outcome: str) -> Steps[Published]:
        headers = {"Content-Type": "text/plain", "If-Match": f'"{self._offset}"'}
        return self._cluster.send(
            Request("POST", f"/v1/topics/{self.topic}/end", outcome.encode(), headers), read_ended
        )


class RestartingOutbox(Outbox):
    """The outbox of one attempt at a stream, which replaces the earlier ones and leaves the topic open if it fails."""

    _restart: Published

    def claim(self) -> Steps[Pages | Outcome]:
        try:
            self._restart = yield from self._publish(RESTART.encode(), {"Content-Type": "text/plain"}, type="start")
        except Error as error:
            if error.code != "topic_ended":
                raise
        else:
            return self._begin(self._restart)
        return self._outcome_of((yield from self._end_event()))

    def complete(self) -> Steps[Outcome]:
        ended = yield from self._fenced(self._conditional_end("complete"))
        if ended.duplicate:  # a repeated end succeeds whatever its condition
            return (yield from self._own_outcome())
        return "complete"

    def fail(self) -> Steps[None]:
        """Leaves the topic open for the next attempt."""
        yield from ()

    def outcome(self) -> Steps[Outcome]:
        """Someone else's "complete" does not make this attempt's text whole."""
        yield from self._own_outcome()
        return "stopped"

    def _own_outcome(self) -> Steps[Outcome]:
        """Only an end that directly follows this attempt's text is its outcome."""
        end = yield from self._end_event()
        if end and end.offset != self._offset + 1:
            raise (yield from self._displaced())
        return self._outcome_of(end)

    def _append(self, body: bytes | None, headers: dict[str, str], **query: str) -> Steps[Published]:
        stored = yield from self._publish(body, headers | {"If-Match": f'"{self._offset}"'}, **query)
        if stored.epoch != self._restart.epoch:  # a new topic of this name has reached the same offset
            raise self._disturbed()
        return stored

    def _publish(self, body: bytes | None, headers: dict[str, str], **query: str) -> Steps[Published]:
        """A retry has the same id, and nodes deduplicate before they check a condition or the topic's end."""
        self._last_request = time.monotonic()
        path = f"{self._path}?{urlencode({'id': f'{self._writer}-{self._offset}'} | query)}"
        stored = yield from self._cluster.send(Request("POST", path, body, headers), read_published)
        self._offset = stored.offset
        return stored

    def _end_event(self) -> Steps[Event | None]:
        """Returns the end of a topic that is known to have ended, or None if it has expired or was deleted."""
        last, _ = yield from last_event(self._cluster, self.topic, known=lambda event: event.end)
        return last if last and last.end else None

    def _outcome_of(self, end: Event | None) -> Outcome:
        if not end or end.data == "failed":
            state = "has failed" if end else "has ended and expired"
            raise Error("stream_exists", f"the stream {self.topic} {state}; write to a new topic", 409)
        return outcome_of(end)


class Transcript:
    """What the events of a stream add to its text."""

    def __init__(self, topic: str, offset: int = 0, first: Event | None = None) -> None:
        """offset is that of the restart after which the reader begins, and first is then the topic's oldest event."""
        self._topic = topic
        self._offset = offset
        self._stem = stem_of(first) if first else ""
        self._numbered = offset == 1 and bool(self._stem)
        self._has_text = False
        self._pairs = codecs.getincrementaldecoder("utf-16-le")("replace")  # JavaScript may split one between chunks
        self.outcome: Outcome | None = None

    def read(self, item: Event | Gap) -> str:
        """Raises if the item fails the stream."""
        if isinstance(item, Event) and not item.offset:
            return ""  # ephemeral
        self._offset += 1
        if isinstance(item, Gap) or item.offset != self._offset:
            raise self.gone()
        if item.offset == 1:
            self._stem = stem_of(item)
            self._numbered = bool(self._stem)
        elif is_restart(item):
            self._begin_again()
            return ""
        if problem := self._problem(item):
            raise Error("stream_failed", f"the stream {self._topic} {problem}", 502)
        if item.end:  # a lone end may be that of a stream which was deleted
            self.outcome = "stopped" if item.offset == 1 else outcome_of(item)
        text = "" if item.end or item.type in ("start", "heartbeat") else item.data
        decoded = self._pairs.decode(text.encode("utf-16-le", "surrogatepass"), final=item.end)
        self._has_text |= bool(decoded)
        return decoded

    def gone(self) -> Error:
        pattern = "".join(self._topic.rpartition(".")[:2]) + "**" if "." in self._topic else self._topic
        detail = f"part of the stream {self._topic} has expired or was deleted; a retention policy keeps it"
        return Error("events_gone", f"{detail}: pushctl policies set '{pattern}' --max-events unlimited", 410)

    def _begin_again(self) -> None:
        if self._has_text:
            raise restarted(self._topic)
        self._numbered = False
        self._pairs.reset()

    def _problem(self, event: Event) -> str | None:
        if (event.data if event.end else event.type) == "failed":
            return "has failed in its writer; see the writer's log"
        if event.end:
            return None  # anyone may stop a stream, so its id has no number
        if event.type == ERASED_TYPE:
            return f"is incomplete: event {event.offset} was erased"
        late = self._stem and event.id.startswith(self._stem)  # a replaced writer's chunk can follow the restart
        if (self._numbered or late) and not event.id.endswith(f".{event.offset}"):
            return f"has lost a chunk or has a second writer: event {event.offset} has the id {event.id!r}"
        if event.offset == 1 and event.type != "start" and not self._numbered:
            return "has no start event; its topic may have been deleted while it was written"
        if event.type == "start" and event.offset != 1:
            return f"starts again at event {event.offset}; give each stream a new topic"
        if event.type not in ("start", "heartbeat") and not isinstance(event.data, str):
            return f"has no string in event {event.offset}; publish each chunk as text or as a JSON string"
        return None


def is_restart(item: Event | Gap) -> bool:
    return isinstance(item, Event) and item.type == "start" and item.data == RESTART and item.offset > 0


def stem_of(event: Event) -> str:
    """Returns what precedes the number in the id of a numbered stream's first event, and otherwise nothing."""
    return event.id[:-1] if event.offset == 1 and event.id.endswith(".1") else ""


def restarted(topic: str) -> Error:
    return Error("stream_restarted", f"another attempt has replaced the text of the stream {topic}", 409)


def outcome_of(end: Event) -> Outcome:
    """For an end that is not a failure. Anyone may stop a stream, with any payload."""
    return "complete" if end.data == "complete" else "stopped"


def beginning(cluster: Cluster, topic: str, head: list[Event], tail: list[Event]) -> Steps[Event | None]:
    """Returns the restart at which a reader begins. It searches only if the first and last events leave that open."""
    last = next((event for event in reversed(tail) if not event.end), None)
    if head and last:
        restarts = [event for event in head if is_restart(event) and event.offset <= last.offset]
        if head[-1].offset >= last.offset:
            return restarts[-1] if restarts else None
        stem = stem_of(head[0])
        if stem and last.id == f"{stem}{last.offset}" and not restarts and not is_restart(last):
            return None  # a restart would have shifted a plain writer's numbers away from the offsets
    return (yield from last_restart(cluster, topic))


def last_restart(cluster: Cluster, topic: str) -> Steps[Event | None]:
    """Returns the topic's last restart.

    A page has room for the end, which passes every filter.
    """

    def read(page: Any) -> tuple[list[Event], dict[str, str] | None]:
        older = {"before": page["before"], "epoch": page["epoch"]} if page.get("has_older") else None
        return [read_event(envelope) for envelope in page["events"]], older

    boundary: dict[str, str] | None = {"before": "latest"}
    while boundary:
        path = f"/v1/topics/{topic}/events?type=start&limit=2&{urlencode(boundary)}"
        events, boundary = yield from cluster.send(Request("GET", path), read)
        for event in reversed(events):
            if is_restart(event):
                return event
    return None


def last_event(
    cluster: Cluster, topic: str, known: Callable[[Event], bool] = lambda _: True
) -> Steps[tuple[Event | None, bool]]:
    """Returns the topic's last stored event, and whether it has ended. That of a lagging replica must satisfy known."""
    events, ended = yield from last_events(cluster, topic, 1, known)
    return events[-1] if events else None, ended


def last_events(
    cluster: Cluster, topic: str, count: int, known: Callable[[Event], bool] = lambda _: True
) -> Steps[tuple[list[Event], bool]]:
    """Like last_event, for the last count events."""

    def read(page: Any) -> tuple[list[Event], bool]:
        events = [read_event(envelope) for envelope in page["events"]]
        if not page["up_to_date"] and not (events and known(events[-1])):
            raise Error("no_leader", f"no node knows the state of the stream {topic}", 503)
        return events, page.get("ended", False)

    return cluster.send(Request("GET", f"/v1/topics/{topic}/events?after=-{count}"), read)
