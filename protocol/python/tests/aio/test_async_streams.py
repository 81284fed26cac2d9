"""Streams against a scripted node. tests/live/streams.py has those that need a real one."""

import asyncio
import json
import threading
from pathlib import Path

from async_case import AsyncCase, Source, text_of, until
from fake import DROP, HANG, PATIENCE, PUBLISHED, envelope, page, problem
from pushd._streams import MAX_EVENT_CHARACTERS, MAX_UNACKNOWLEDGED_CHUNKS

VECTORS = json.loads((Path(__file__).parents[3] / "wire/testdata/streams.json").read_bytes())
START = envelope(1, id="w.1", type="start", data="")
RESTART = envelope(3, type="start", data="restart", cursor="C3")
OLD, NEW = envelope(2, id="w.2", data="old"), envelope(4, data="new")


class FalsyError(Exception):
    """An empty collection of errors."""

    def __len__(self):
        return 0


def events(*envelopes, **more):
    return 200, {"events": envelopes, "cursor": "C", "up_to_date": True, **more}


def stored(seen):
    """Stores an event at the offset in its id."""
    return 201, PUBLISHED[1] | {"offset": int(seen.query["id"][0].rpartition(".")[2])}


class Writing(AsyncCase):
    def write(self, source, publish=stored, end=PUBLISHED, last=None, watch=HANG, **options):
        def respond(seen):
            if "topic" in seen.query:
                return watch
            if seen.headers["Pushd-Ack"]:
                return 202, {}
            return last if "after" in seen.query else publish(seen)

        self.fake = self.node(respond, end=[end])
        return self.start(self.client(self.fake.url, **options).write_stream("a", source))

    def chunks(self):
        return [seen.json for seen in self.fake.seen if seen.action == "events" and seen.body]

    def ends(self):
        return [seen.body for seen in self.fake.seen if seen.action == "end"]

    async def test_chunks_are_joined_and_split(self):
        parts = [*"abc", "", "\ud83d", "é" * 20_000, "z"]
        self.assertEqual(await self.write(Source(*parts, None)), "complete")
        self.assertEqual(("".join(self.chunks()), self.ends()), ("".join(parts), [b"complete"]))
        self.assertEqual([len(chunk) for chunk in self.chunks()], [4, *[MAX_EVENT_CHARACTERS] * 2, 3617])

    async def test_it_stops_reading_while_too_much_is_unacknowledged(self):
        for chunk, most in ("a", MAX_UNACKNOWLEDGED_CHUNKS), ("a" * MAX_EVENT_CHARACTERS, 8):
            gate, source = threading.Event(), Source(*[chunk] * 2 * most, None)
            writing = self.write(
                source, lambda seen, gate=gate: (not seen.body or gate.wait(PATIENCE)) and stored(seen)
            )
            await until(self.chunks)
            await asyncio.sleep(0.05)
            self.assertEqual(source.taken, most)
            gate.set()
            self.assertEqual((await writing, "".join(self.chunks())), ("complete", chunk * 2 * most))

    async def test_endless_empty_chunks_do_not_block_the_loop(self):
        async def empty():
            while True:
                yield ""

        writing = self.write(empty())
        await until(lambda: len(self.fake.seen) > 1)
        await self.cancel(writing)
        self.assertEqual((self.chunks(), self.ends()), ([], [b"failed"]))

    async def test_a_retry_repeats_its_text_under_its_id(self):
        source, failures = Source("a"), [DROP, problem(503, "outcome_unknown")]
        writing = self.write(source, lambda seen: failures.pop() if seen.body and failures else stored(seen))
        await until(self.chunks)
        source.put("b", None)
        await writing
        sent = [(seen.query["id"][0][-2:], seen.json) for seen in self.fake.seen if "id" in seen.query and seen.body]
        self.assertEqual(sent, [(".2", "a")] * 3 + [(".3", "b")])

    async def test_a_failure_of_the_source_keeps_what_preceded_it(self):
        for failure, error in (
            (OSError(), OSError),
            (FalsyError(), FalsyError),
            (asyncio.CancelledError(), asyncio.CancelledError),
            (b"b", TypeError),
        ):
            source = Source("a", failure)
            with self.assertRaises(error):
                await self.write(source)
            self.assertEqual((self.chunks(), self.ends(), source.closed), (["a"], [b"failed"], True))

    async def test_a_refused_chunk_fails_the_stream(self):
        for refusal, code in (problem(403, "forbidden"), "forbidden"), (PUBLISHED, "stream_failed"):
            source = Source("a")
            await self.assert_raises(code, self.write(source, lambda seen, r=refusal: r if seen.body else stored(seen)))
            self.assertEqual((self.ends(), source.closed), ([b"failed"], True))

    async def test_a_writer_that_may_not_end_the_topic_tells_its_readers(self):
        writing = self.write(Source(None), lambda _: PUBLISHED, end=problem(403, "forbidden"))
        await self.assert_raises("forbidden", writing)
        self.assertIn(["failed"], [seen.query.get("type") for seen in self.fake.seen])

    async def test_a_writer_that_may_not_subscribe_notices_a_stop_when_it_publishes(self):
        source, ended = Source(), problem(409, "topic_ended")
        with self.assertLogs("pushd", "WARNING") as logs:
            writing = self.write(source, lambda s: ended if s.body else stored(s), watch=problem(403, "forbidden"))
            await until(lambda: logs.output)
        source.put("a")
        self.assertEqual((await writing, source.closed, self.ends()), ("stopped", True, []))

    async def test_an_attempt_waits_for_a_replica_that_has_the_end(self):
        behind, current = events(RESTART, up_to_date=False), events(envelope(4, data="complete", end=True))
        node = self.node(problem(409, "topic_ended"), behind, current)
        self.assertEqual(await self.client(node.url).write_stream("a", Source(), restart=True), "complete")

    async def test_an_end_that_has_expired_is_no_outcome(self):
        node = self.node(problem(409, "topic_ended"), events(ended=True))
        await self.assert_raises("stream_exists", self.client(node.url).write_stream("a", Source(), restart=True))

    async def test_a_duplicate_end_is_its_own_or_a_stop(self):
        for outcome in "complete", "stopped":
            duplicate, last = (200, PUBLISHED[1] | {"duplicate": True}), events(envelope(2, data=outcome, end=True))
            self.assertEqual(await self.write(Source(None), end=duplicate, last=last), outcome)

    async def test_a_cancellation_during_the_claim_ends_only_its_own_stream(self):
        for claimed, ends in (PUBLISHED, [b"failed"]), (problem(412, "offset_mismatch"), []):
            gate = threading.Event()
            writing = self.write(Source(), lambda _, g=gate, c=claimed: g.wait(PATIENCE) and c, last=events(START))
            await until(lambda: self.fake.seen)
            writing.cancel()
            await asyncio.sleep(0)
            gate.set()
            await until(writing.cancelled)
            self.assertEqual(self.ends(), ends)

    async def test_repeated_cancellations_still_end_the_topic(self):
        writing = self.write(Source("a"))
        await until(self.chunks)
        while writing.cancel():  # as the cancel scopes of Starlette do
            await asyncio.sleep(0)
        await until(self.ends)
        self.assertEqual(self.ends(), [b"failed"])

    async def test_a_cancellation_does_not_wait_for_a_silent_node(self):
        self.patch("pushd._aio.stream_writer.CLEANUP_SECONDS", 0.01)
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 10 * PATIENCE)
        writing = self.write(Source("a"), end=HANG, max_wait=10 * PATIENCE)
        await until(self.chunks)
        await self.cancel(writing)

    async def test_aclose_fails_the_stream(self):
        writing = self.write(source := Source("a"))
        await until(self.chunks)
        await self.clients[0].aclose()
        self.assertEqual((self.ends(), source.closed), ([b"failed"], True))
        await self.assert_raises("closed", writing)


class Reading(AsyncCase):
    def read(self, *responses, **options):
        self.fake = self.node(*responses)
        return self.client(self.fake.url).read_stream("a", **options)

    async def test_the_shared_vectors(self):
        self.assertGreater(len(VECTORS["cases"]), 20)
        for case in VECTORS["cases"]:
            with self.subTest(case["name"]):
                stream = events(*(envelope(offset) | event for offset, event in enumerate(case["events"], 1)))
                self.assertEqual(await text_of(self.read(stream)), (case["text"], case["error"]))

    async def test_the_shared_vectors_of_restarts_that_follow_the_search(self):
        for case in VECTORS["restarts"]:
            with self.subTest(case["name"]):
                stream = events(*(envelope(offset) | event for offset, event in enumerate(case["events"], 1)))
                text, error = await text_of(self.read(events(START), stream))
                self.assertEqual({"text": text, "error": error}, case["following"])

    async def test_a_plain_stream_takes_two_requests(self):
        reader = self.read(events(START), events(START, envelope(2, id="w.2", data="a")))
        self.assertEqual((await anext(reader), len(self.fake.seen)), ("a", 2))

    async def test_the_search_for_a_restart_continues_past_an_empty_page(self):
        end = envelope(5, data="complete", end=True)
        older = {"has_older": True, "epoch": 7}
        backward = [events(end, before=5, **older), events(before=4, **older), events(RESTART, before=3, **older)]
        reader = self.read(events(end), events(START), *backward, events(envelope(4, data="new"), end))
        self.assertEqual(await text_of(reader), ("new", None))
        asked = [[seen.query.get(name) for name in ("before", "epoch", "after")] for seen in self.fake.seen]
        self.assertEqual(asked[2:5], [[["latest"], None, None], [["5"], ["7"], None], [["4"], ["7"], None]])
        self.assertEqual(asked[:2] + asked[5:], [[None, None, [after]] for after in ("-2", "earliest", "C3")])

    async def test_a_long_plain_stream_needs_no_search(self) -> None:
        last = envelope(5000, id="w.5000", data="z")
        for tail in [last], [last, envelope(5001, end=True)]:
            reader = self.read(events(*tail), events(START, OLD))
            self.assertEqual(await anext(reader), "old")
            self.assertEqual([seen.query.get("after") for seen in self.fake.seen], [["-2"], ["earliest"]])

    async def test_a_long_stream_is_searched_unless_its_numbers_show_one_plain_writer(self) -> None:
        for head, last in (
            ([START, OLD], {"id": "v.5000"}),
            ([START, OLD], {"id": "w.4999"}),
            ([START, OLD], {"id": "w.5000", "type": "start", "data": "restart"}),
            ([START | {"data": "restart"}, OLD], {"id": "w.5000"}),
            ([START | {"id": "s"}, OLD], {"id": "5000"}),
            ([OLD], {"id": "w.5000"}),
        ):
            with self.subTest(head=head, last=last):
                reader = self.read(events(envelope(5000, **last)), events(*head), events(RESTART), events(NEW))
                self.assertEqual(await anext(reader), "new")

    async def test_the_first_page_is_not_read_again_after_its_restart(self) -> None:
        for last, requests in (NEW, 2), (envelope(5000), 3):
            reader = self.read(events(last), events(START, OLD, RESTART, NEW), events(RESTART))
            self.assertEqual((await anext(reader), len(self.fake.seen)), ("new", requests))

    async def test_a_search_that_fails_does_not_reveal_replaced_text(self) -> None:
        tail, refusal = events(NEW), problem(403, "forbidden")
        reader = self.read(tail, events(START, OLD), refusal, tail, events(RESTART), events(NEW))
        await self.assert_raises("forbidden", anext(reader))
        self.assertEqual(await anext(reader), "new")

    async def test_a_restart_discards_half_a_surrogate_pair(self):
        chunks = envelope(2, id="w.2", data="\ud83d"), RESTART, envelope(4, data="new"), envelope(5, end=True)
        self.assertEqual(await text_of(self.read(events(START), events(START, *chunks))), ("new", None))

    async def test_a_reader_that_was_closed_has_no_outcome(self):
        async with self.read(events(START, envelope(2, id="w.2", data="a"), envelope(3, end=True))) as reader:
            await anext(reader)
        self.assertEqual((await text_of(reader), reader.outcome), (("", None), None))

    async def test_half_a_surrogate_pair_is_replaced(self):
        texts = ["\ude00a\ud83d", "b\ud83d"]
        chunks = [envelope(n, id=f"w.{n}", data=text) for n, text in enumerate(texts, 2)]
        stream = events(START, *chunks, envelope(4, end=True))
        self.assertEqual(await text_of(self.read(stream)), ("\ufffda\ufffdb\ufffd", None))

    async def test_a_stream_is_unknown_only_on_a_current_node(self):
        behind, ended = events(up_to_date=False), events(START, envelope(2, end=True))
        self.assertEqual(await text_of(self.read(behind, behind, events())), ("", "no_such_topic"))
        self.assertEqual(await text_of(self.read(behind, ended)), ("", None))

    async def test_missing_events_fail_every_further_read(self):
        gap = {"topic": "a", "epoch": 1, "from": 2, "to": 2, "reason": "expired"}
        for responses in [events(envelope(2))], [events(ended=True)], [*[events(START)] * 2, page("C", 3, gaps=[gap])]:
            reader = self.read(*responses)
            for _ in range(2):
                self.assertEqual(await text_of(reader), ("", "events_gone"))

    async def test_short_reads_do_not_postpone_a_stall(self):
        reader = self.read(events(START), HANG, silence=0.1)
        with self.assertRaisesRegex(Exception, "^stream_stalled"):
            for _ in range(PATIENCE * 100):
                reading = self.start(anext(reader))
                await asyncio.wait([reading], timeout=0.01)
                if not reading.cancel():
                    await reading

    async def test_a_closed_client_does_not_pass_for_the_end(self):
        reading = self.start(text_of(self.read(events(START), HANG)))
        await until(lambda: len(self.fake.seen) == 2)
        await self.clients[0].aclose()
        self.assertEqual(await reading, ("", "closed"))
