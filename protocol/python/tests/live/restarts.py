"""Restarts of streams on a real node. A Go test sets PUSHD_SERVER, and RELEASED_CLIENT for ReleasedReader."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from unittest import main
from urllib.parse import urlencode

from streams import CHUNKS, TEXT, URL, StreamCase

import pushd
from async_case import Source, text_of
from fake import PATIENCE
from pushd._aio.http import Node
from pushd._steps import Response, Send

VECTORS = json.loads((Path(__file__).parents[3] / "wire/testdata/streams.json").read_bytes())["restarts"]
Exchange = Callable[[], Awaitable[Response]]
Fault = Callable[[Exchange], Awaitable[Response]]
RESTART, CHUNK, END = b"restart", b'"old"', b"complete"  # the bodies of a writer's requests
READ_TOPICS = """import asyncio, json, sys
import pushd
from async_case import text_of

async def main(url, *topics):
    async with pushd.AsyncClient(url) as client:
        print(json.dumps([await text_of(client.read_stream(topic)) for topic in topics]))

asyncio.run(main(*sys.argv[1:]))
"""


def lost_response(meanwhile: Callable[[], Awaitable[object]]) -> Fault:
    async def fault(exchange: Exchange) -> Response:
        await exchange()
        await meanwhile()
        raise pushd.Error("unreachable", "the response was lost")

    return fault


def delayed_request(meanwhile: Callable[[], Awaitable[object]]) -> Fault:
    async def fault(exchange: Exchange) -> Response:
        await meanwhile()
        return await exchange()

    return fault


class RestartCase(StreamCase):
    def attempt(self, source: Source, restart: bool = True) -> Awaitable[str]:
        return asyncio.wait_for(self.pushd.write_stream(self.topic, source, restart=restart), PATIENCE)

    async def begin(self, text: str) -> tuple[Source, Any]:
        """Returns the source and the task of an attempt that has stored text."""
        source = Source(text)
        writing = self.start(self.attempt(source))
        async with await self.pushd.subscribe(self.topic, after="earliest") as subscription:
            while (await asyncio.wait_for(anext(subscription), PATIENCE)).data != text:
                pass
        return source, writing

    async def stored(self) -> list[object]:
        page = await self.pushd.request(f"/v1/topics/{self.topic}/events?after=earliest")
        return [event["data"] for event in page["events"]]

    async def store(self, event: dict[str, Any]) -> None:
        """Stores an event of a test vector."""
        query = urlencode({name: event[name] for name in ("id", "type") if name in event})
        path = f"/v1/topics/{self.topic}/{'end' if event.get('end') else 'events'}?{query}"
        content_type = event.get("content_type", "text/plain")
        body = json.dumps(event["data"]) if content_type == "application/json" else event["data"]
        await self.pushd.request(path, method="POST", body=body.encode(), headers={"Content-Type": content_type})

    def new_topic(self) -> None:
        self.topic += "x"


class Writer(RestartCase):
    async def test_an_attempt_replaces_one_that_has_failed(self) -> None:
        with self.assertRaises(OSError):
            await self.attempt(Source("old", OSError()))
        early = self.read()
        self.assertEqual(await anext(early), "old")
        self.assertEqual(await self.attempt(Source(*CHUNKS, None)), "complete")
        for _ in range(2):
            self.assertEqual((await text_of(early), early.outcome), (("", "stream_restarted"), None))
        late = self.read()
        self.assertEqual((await text_of(late), late.outcome), ((TEXT, None), "complete"))

    async def test_a_cancellation_or_a_closed_client_leaves_the_topic_open(self) -> None:
        source, writing = await self.begin("one")
        await self.cancel(writing)
        _, writing = await self.begin("two")
        await self.pushd.aclose()
        await self.assert_raises("closed", writing)
        self.pushd = self.client(URL)
        self.assertEqual((source.closed, await self.stored()), (True, ["restart", "one", "restart", "two"]))

    async def test_a_silent_writer_that_is_replaced_closes_its_source_and_raises(self) -> None:
        for restart in True, False:
            self.new_topic()
            old = Source()
            replaced = self.start(self.pushd.write_stream(self.topic, old, restart=restart))
            await self.started()
            new, writing = await self.begin("new")
            await self.assert_raises("stream_restarted", replaced)
            new.put(None)
            self.assertEqual((old.closed, await writing, await text_of(self.read())), (True, "complete", ("new", None)))

    async def test_an_ended_topic_reports_its_outcome_without_reading_the_source(self) -> None:
        for data, outcome in ("complete", "complete"), ("stopped", "stopped"), (None, "stopped"):
            self.new_topic()
            await self.pushd.end(self.topic, data)
            source = Source("a")
            self.assertEqual((await self.attempt(source), source.taken, source.closed), (outcome, 0, True))

    async def test_a_failed_stream_is_not_written(self) -> None:
        _, writing = await self.begin("old")
        await self.pushd.end(self.topic, "failed")
        await self.assert_raises("stream_exists", writing, "has failed")
        source = Source("a")
        await self.assert_raises("stream_exists", self.attempt(source), "has failed")
        self.assertEqual((source.taken, source.closed), (0, False))

    async def test_a_stop_closes_a_silent_source(self) -> None:
        source, writing = await self.begin("old")
        await self.pushd.end(self.topic, "stopped")
        reader = self.read()
        self.assertEqual((await writing, source.closed), ("stopped", True))
        self.assertEqual((await text_of(reader), reader.outcome), (("old", None), "stopped"))

    async def test_an_attempt_that_someone_else_completes_is_stopped(self) -> None:
        _, writing = await self.begin("half")
        await self.pushd.end(self.topic, "complete")
        self.assertEqual(await writing, "stopped")

    async def test_another_event_or_a_deletion_fails_only_the_attempt(self) -> None:
        for disturb in (
            lambda: self.pushd.publish(self.topic, {"name": "search"}, type="tool_call"),
            lambda: self.pushd.request(f"/v1/topics/{self.topic}", method="DELETE"),
        ):
            self.new_topic()
            source, writing = await self.begin("old")
            await disturb()
            source.put(None)
            await self.assert_raises("stream_failed", writing, "was deleted or has a second writer")
            self.assertEqual(await self.attempt(Source("new", None)), "complete")
            self.assertEqual(await text_of(self.read()), ("new", None))

    async def test_of_simultaneous_attempts_the_last_one_is_the_text(self) -> None:
        attempts = [self.attempt(Source(*str(n) * 3, None)) for n in range(8)]
        results = [getattr(one, "code", one) for one in await asyncio.gather(*attempts, return_exceptions=True)]
        text, error = await text_of(self.read())
        self.assertLessEqual(set(results), {"complete", "stream_restarted"})
        self.assertEqual((text, error, results[int(text[0])]), (text[0] * 3, None, "complete"))


class Races(RestartCase):
    """Something happens during one request of a writer, which has no subscription to tell it."""

    async def race(self, body: bytes, fault: Fault, restart: bool = True, last: Exception | None = None) -> str:
        """Returns the outcome or the error of an attempt that writes "old", in a new topic."""
        self.new_topic()
        faults, exchange = [fault], Node.exchange

        async def faulty(node: Node, send: Send, stale: OSError | None = None) -> Response:
            if send.request.wait:
                await asyncio.Event().wait()
            if send.request.body == body and faults:
                return await faults.pop()(lambda: exchange(node, send))
            return await exchange(node, send, stale)

        Node.exchange = faulty
        try:
            return await self.attempt(Source("old", last), restart)
        except pushd.Error as error:
            return error.code
        finally:
            Node.exchange = exchange
            self.assertEqual(faults, [])

    def restart(self) -> Awaitable[object]:
        return self.pushd.publish(self.topic, "restart", type="start")

    def replace(self) -> Awaitable[object]:
        return self.attempt(Source("new", None))

    def stop(self) -> Awaitable[object]:
        return self.pushd.end(self.topic, "stopped")

    async def test_a_retry_stores_nothing_twice(self) -> None:
        for body in RESTART, CHUNK, END:
            result = await self.race(body, lost_response(lambda: asyncio.sleep(0)))
            self.assertEqual((result, await self.stored()), ("complete", ["restart", "old", "complete"]), body)

    async def test_a_replaced_writer_stores_nothing_more(self) -> None:
        for body, fault, kept in (
            (RESTART, lost_response, ["restart"]),
            (CHUNK, delayed_request, ["restart"]),
            (CHUNK, lost_response, ["restart", "old"]),
            (END, delayed_request, ["restart", "old"]),
        ):
            for successor, added in (self.restart, ["restart"]), (self.replace, ["restart", "new", "complete"]):
                with self.subTest(body=body, fault=fault.__name__, successor=successor.__name__):
                    result = await self.race(body, fault(successor))
                    self.assertEqual((result, await self.stored()), ("stream_restarted", kept + added))

    async def test_a_replaced_plain_writer_stores_nothing_more(self) -> None:
        for body, last, error, kept in (
            (CHUNK, None, "stream_restarted", []),
            (END, None, "stream_restarted", ["old"]),
            (b"failed", pushd.Error("model_failed", "no"), "model_failed", ["old"]),
        ):
            with self.subTest(body=body):
                result = await self.race(body, delayed_request(self.restart), restart=False, last=last)
                self.assertEqual((result, await self.stored()), (error, ["", *kept, "restart"]))

    async def test_a_plain_writer_ends_its_topic_after_another_event_or_a_lost_response(self) -> None:
        foreign = delayed_request(lambda: self.pushd.publish(self.topic, "search", type="tool_call"))
        for body, fault, want, end in (
            (CHUNK, foreign, "stream_failed", "failed"),
            (END, foreign, "complete", "complete"),
            (CHUNK, lost_response(lambda: asyncio.sleep(0)), "complete", "complete"),
            (END, lost_response(lambda: asyncio.sleep(0)), "complete", "complete"),
        ):
            result = await self.race(body, fault, restart=False)
            self.assertEqual((result, (await self.stored())[-1]), (want, end), body)

    async def test_a_stop_wins_until_the_end_is_stored(self) -> None:
        for body, fault, events in (
            (RESTART, delayed_request, ["stopped"]),
            (RESTART, lost_response, ["restart", "stopped"]),
            (CHUNK, delayed_request, ["restart", "stopped"]),
            (CHUNK, lost_response, ["restart", "old", "stopped"]),
            (END, delayed_request, ["restart", "old", "stopped"]),
            (END, lost_response, ["restart", "old", "complete"]),
        ):
            with self.subTest(body=body, fault=fault.__name__):
                result = await self.race(body, fault(self.stop))
                self.assertEqual((result, await self.stored()), (events[-1], events))

    async def test_a_final_failure_does_not_pass_for_an_outcome(self) -> None:
        for body in RESTART, CHUNK, END:
            result = await self.race(body, delayed_request(lambda: self.pushd.end(self.topic, "failed")))
            self.assertEqual(result, "stream_exists", body)

    async def test_a_new_topic_with_the_same_offset_is_not_completed(self) -> None:
        async def recreate() -> None:
            await self.pushd.request(f"/v1/topics/{self.topic}", method="DELETE")
            await self.restart()

        self.assertEqual(await self.race(CHUNK, delayed_request(recreate)), "stream_failed")
        self.assertNotIn("complete", await self.stored())

    async def test_a_plain_writer_does_not_complete_a_new_topic_of_the_same_name(self) -> None:
        async def recreate() -> None:
            await self.pushd.request(f"/v1/topics/{self.topic}", method="DELETE")
            for event in {"type": "start", "data": ""}, {"data": "Do "}, {"data": "delete"}:
                await self.store(event)

        result = await self.race(END, delayed_request(recreate), restart=False)
        self.assertEqual((result, await text_of(self.read())), ("stream_failed", ("Do delete", "stream_failed")))

    async def test_a_plain_writer_tells_a_deleted_topic_from_one_whose_events_have_expired(self) -> None:
        async def delete() -> None:
            await self.pushd.request(f"/v1/topics/{self.topic}", method="DELETE")

        async def expire() -> None:
            await self.pushd.publish(self.topic, "search", type="tool_call")
            await self.pushd.request(f"/v1/policies/{self.topic}", method="PUT", body={"max_age": "1s"})
            while await self.stored():
                await asyncio.sleep(0.05)
            await self.pushd.request(f"/v1/policies/{self.topic}", method="DELETE")

        for meanwhile, want, end in (delete, "stream_failed", "failed"), (expire, "complete", "complete"):
            result = await self.race(END, delayed_request(meanwhile), restart=False)
            self.assertEqual((result, (await self.stored())[-1]), (want, end))


class Reader(RestartCase):
    async def test_the_shared_vectors(self) -> None:
        self.assertGreater(len(VECTORS), 10)
        for case in VECTORS:
            with self.subTest(case["name"]):
                self.new_topic()
                for event in case["events"]:
                    await self.store(event)
                self.assertEqual(await text_of(self.read()), (case["text"], case["error"]))

    async def test_the_end_of_a_deleted_stream_is_not_complete(self) -> None:
        await self.pushd.end(self.topic, "complete")
        reader = self.read()
        self.assertEqual((await text_of(reader), reader.outcome), (("", None), "stopped"))

    async def test_a_stream_without_text_can_be_complete(self) -> None:
        await self.attempt(Source(None), restart=False)
        reader = self.read()
        self.assertEqual((await text_of(reader), reader.outcome), (("", None), "complete"))

    async def test_a_reader_of_a_queued_job_waits_for_its_writer(self) -> None:
        await self.pushd.publish(self.topic, "", type="start")
        reader = self.read(silence=0.05)
        self.assertEqual(await text_of(reader), ("", "stream_stalled"))
        await self.attempt(Source("late", None))
        text = ""
        while not reader.outcome:
            more, error = await text_of(reader)
            text += more
            self.assertIn(error, (None, "stream_stalled"))
        self.assertEqual(text, "late")

    async def test_only_the_last_attempt_must_be_retained(self) -> None:
        await self.pushd.request(f"/v1/policies/{self.topic}.*", method="PUT", body={"max_events": 3})
        self.topic += "."
        for last_attempt, want in (["a"], ("a", None)), (["a", "b"], ("", "events_gone")):
            self.new_topic()
            for data in "restart", "old", "restart", *last_attempt:
                await self.pushd.publish(self.topic, data, type="start" if data == "restart" else None)
            await self.pushd.end(self.topic, "complete")
            while len(await self.stored()) > 3:
                await asyncio.sleep(0.05)
            self.assertEqual(await text_of(self.read()), want)


class ReleasedReader(RestartCase):
    """The reader of 0.11.0, which knows no restarts."""

    async def read_topics(self, *topics: str) -> Any:
        released = os.environ["RELEASED_CLIENT"]
        environment = os.environ | {"PYTHONPATH": str(Path(__file__).parents[1])}
        command = [sys.executable, "-c", READ_TOPICS, URL, *topics]
        return json.loads(await asyncio.to_thread(subprocess.check_output, command, cwd=released, env=environment))

    async def test_it_reads_a_first_attempt_and_fails_at_a_second(self) -> None:
        whole = self.topic
        await self.attempt(Source(*CHUNKS, None))
        self.new_topic()
        with self.assertRaises(OSError):
            await self.attempt(Source("old", OSError()))
        await self.attempt(Source("new", None))
        self.assertEqual(await self.read_topics(whole, self.topic), [[TEXT, None], ["old", "stream_failed"]])

    async def test_it_never_reads_past_a_restart(self) -> None:
        wanted = {}
        for case in VECTORS:
            self.new_topic()
            for event in case["events"]:
                await self.store(event)
            after_start = case["events"][1:]
            restarts = any(event.get("type") == "start" for event in after_start)
            first_text = "".join(event["data"] for event in case["events"][:2] if event.get("type") != "start")
            wanted[self.topic] = [first_text, "stream_failed"] if restarts else [case["text"], case["error"]]
        self.assertEqual(await self.read_topics(*wanted), list(wanted.values()))


if __name__ == "__main__":
    main()
