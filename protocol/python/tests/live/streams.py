"""Streams on a real node, also between Python and JavaScript. A Go test sets PUSHD_SERVER and STREAM_PEER."""

import asyncio
import json
import os
import subprocess
import unittest
from uuid import uuid4

from async_case import AsyncCase, Source, forever, text_of, until
from fake import PATIENCE

URL = os.environ["PUSHD_SERVER"]
CHUNKS = ["Grüße, ", "", '"世界"\r\n', "a" * 8191 + "😀" * 5000, "\0\u2028", "failed"]  # JavaScript splits a pair
TEXT = "".join(CHUNKS)


class StreamCase(AsyncCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.id = uuid4().hex
        self.topic, self.pushd = f"streams.{self.id}", self.client(URL)

    async def started(self):
        async with await self.pushd.subscribe(self.topic, after="earliest") as subscription:
            await asyncio.wait_for(anext(subscription), PATIENCE)

    async def write(self, source):
        writing = self.start(self.pushd.write_stream(self.topic, source))
        await self.started()
        return writing

    def read(self, **options):
        return self.pushd.read_stream(self.topic, **options)


class Python(StreamCase):
    async def test_a_stream_is_read_while_it_is_written_and_after_its_end(self):
        self.assertEqual(await text_of(self.read()), ("", "no_such_topic"))
        source = Source("first")
        writing, reader = await self.write(source), self.read()
        self.assertEqual(await anext(reader), "first")
        source.put(*CHUNKS, None)
        self.assertEqual((await text_of(reader), await writing), ((TEXT, None), "complete"))
        self.assertEqual(await text_of(self.read()), ("first" + TEXT, None))
        events = [event async for event in await self.pushd.subscribe(self.topic, after="earliest")]
        self.assertEqual((events[0].type, events[0].data, events[-1].data), ("start", "", "complete"))

    async def test_one_of_several_writers_gets_the_topic(self):
        sources = [Source(str(n), None) for n in range(4)]
        writers = [self.pushd.write_stream(self.topic, source) for source in sources]
        results = [getattr(one, "code", one) for one in await asyncio.gather(*writers, return_exceptions=True)]
        self.assertEqual(sorted(results), ["complete"] + ["stream_exists"] * 3)
        self.assertEqual(await text_of(self.read()), (str(results.index("complete")), None))
        self.assertEqual(sum(source.taken for source in sources), 1)
        await self.assert_raises("stream_exists", self.pushd.write_stream(self.topic, Source()))

    async def test_a_stop_closes_a_silent_generator(self):
        self.patch("pushd._streams.HEARTBEAT_SECONDS", 10 * PATIENCE)
        closed = []

        async def model():
            try:
                yield "a"
                await forever()
            finally:
                await asyncio.sleep(0.01)
                closed.append(True)

        writing, reader = await self.write(model()), self.read()
        await anext(reader)
        await self.pushd.end(self.topic, "stopped")
        self.assertEqual((await asyncio.wait_for(writing, PATIENCE), closed), ("stopped", [True]))
        self.assertEqual(await text_of(reader), ("", None))

    async def test_a_stop_before_the_start_reads_nothing(self):
        await self.pushd.end(self.topic, "stopped")
        source = Source("a")
        self.assertEqual((await self.pushd.write_stream(self.topic, source)), "stopped")
        self.assertEqual((source.taken, source.closed, await text_of(self.read())), (0, True, ("", None)))

    async def test_heartbeats_keep_a_reader_waiting_and_are_not_stored(self):
        self.patch("pushd._streams.HEARTBEAT_SECONDS", 0.2)
        source = Source()
        await self.write(source)
        reading = self.start(text_of(self.read(silence=6)))
        await asyncio.sleep(6.5)
        source.put("late", None)
        self.assertEqual(await reading, ("late", None))
        self.assertEqual((await self.pushd.request(f"/v1/topics/{self.topic}"))["last_offset"], 3)

    async def test_a_stream_without_a_writer_stalls(self):
        await self.pushd.publish(self.topic, "", type="start")
        self.assertEqual(await text_of(self.read(silence=0.1)), ("", "stream_stalled"))

    async def test_a_deleted_stream_is_gone(self):
        await self.pushd.publish(self.topic, "", type="start")
        await self.pushd.publish(self.topic, "a")
        reader = self.read()
        await anext(reader)
        await self.pushd.request(f"/v1/topics/{self.topic}", method="DELETE")
        self.assertEqual(await text_of(reader), ("", "events_gone"))


class JavaScript(StreamCase):
    async def peer(self, action, *chunks):
        command = ["node", os.environ["STREAM_PEER"], URL, action, self.id]
        options = {"input": json.dumps(chunks), "text": True, "timeout": 2 * PATIENCE, "stdout": subprocess.PIPE}
        return json.loads((await asyncio.to_thread(subprocess.run, command, check=True, **options)).stdout)

    async def test_it_resumes_and_stops_a_stream_of_python(self):
        source = Source(*CHUNKS)
        writing = await self.write(source)
        self.assertEqual(await self.peer("stop after", *CHUNKS), {"text": TEXT})
        self.assertEqual((await writing, source.closed), ("stopped", True))

    async def test_it_sees_the_failure_of_a_stream_of_python(self):
        writing = await self.write(Source(*CHUNKS, OSError()))
        await until(writing.done)
        self.assertEqual(await self.peer("read"), {"text": TEXT, "error": "stream_failed"})

    async def test_it_reads_the_last_attempt_of_python(self):
        with self.assertRaises(OSError):
            await self.pushd.write_stream(self.topic, Source("old", OSError()), restart=True)
        await self.pushd.write_stream(self.topic, Source(*CHUNKS, None), restart=True)
        self.assertEqual(await self.peer("read"), {"text": TEXT})

    async def test_python_resumes_and_stops_its_stream(self):
        writing, text = self.start(self.peer("write until stopped", *CHUNKS)), ""
        await self.started()
        await self.assert_raises("stream_exists", self.pushd.write_stream(self.topic, Source()))
        async for chunk in self.read():
            text += chunk
            chunk.encode()  # it has no half of a surrogate pair
            if text == TEXT:
                await self.pushd.end(self.topic, "stopped")
        self.assertEqual((text, await writing), (TEXT, "stopped"))


if __name__ == "__main__":
    unittest.main()
