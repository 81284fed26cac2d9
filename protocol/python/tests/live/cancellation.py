"""Cancels each operation of AsyncClient at random moments. A Go test starts a node, and sets PUSHD_SERVER.

PUSHD_SEED selects the moments, and PUSHD_HISTORIES their number. AsyncCase checks that nothing is left afterwards.
"""

import asyncio
import os
import random
import threading
import unittest
from contextlib import suppress
from uuid import uuid4

import pushd
from async_case import AsyncCase, text_of, until
from fake import PATIENCE

URL = os.environ["PUSHD_SERVER"]
SEED, ROUNDS = int(os.environ.get("PUSHD_SEED", 1)), int(os.environ.get("PUSHD_HISTORIES", 20))
WORDS = [f"wörd{n} " for n in range(20)]


class Cancellation(AsyncCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.random, self.name = random.Random(SEED), uuid4().hex
        self.pushd = self.client(URL, self.token)

    async def token(self):
        await self.moment()
        return ""

    async def moment(self):
        """Waits for a few iterations of the loop, or for about as long as a few requests take."""
        if self.random.random() < 0.5:
            for _ in range(self.random.randrange(12)):
                await asyncio.sleep(0)
        else:
            await asyncio.sleep(self.random.expovariate(100))

    async def interrupted(self, awaitable):
        """Returns the result, or None if it was canceled first. A cancellation must not be swallowed."""
        task = self.start(awaitable)
        await self.moment()
        if not task.cancel():
            return task.result()
        await self.finished(task)
        self.assertTrue(task.cancelled(), task)
        return None

    async def timed_out(self, awaitable):
        with suppress(asyncio.TimeoutError):
            return await asyncio.wait_for(awaitable, self.random.expovariate(500))

    async def finished(self, task):
        self.assertTrue((await asyncio.wait([task], timeout=PATIENCE))[0], task)

    async def short_read(self, iterator):
        return await self.random.choice([self.interrupted, self.timed_out])(anext(iterator, False))

    async def model(self, words):
        for word in words:
            await self.moment()
            yield word

    async def test_calls_that_are_repeated_take_effect_once(self):
        for n in range(ROUNDS):
            await self.interrupted(self.pushd.publish(self.name, n, id=n))
            await self.pushd.publish(self.name, n, id=n)
            await self.interrupted(self.pushd.request(f"/v1/topics/{self.name}"))
            await self.interrupted(self.pushd.request(f"/v1/topics/{self.name}.raw/events", method="POST", body=n))
            await self.interrupted(self.pushd.cancel_scheduled(self.name, n))
            await self.interrupted(self.pushd.subscribe(self.name))
        await self.interrupted(self.pushd.end(self.name, ROUNDS))
        await self.pushd.end(self.name, ROUNDS)
        stored = [event.data async for event in await self.pushd.subscribe(self.name, after="earliest")]
        self.assertEqual(stored, list(range(ROUNDS + 1)))

    async def test_a_subscription_returns_each_event_once_also_when_resumed_at_its_cursor(self):
        async def publish():
            for burst in range(ROUNDS):
                await self.moment()
                await self.pushd.request("/v1/events", method="POST", body=[{"topic": self.name, "data": burst}] * 3)
            await self.pushd.end(self.name)

        subscription, offsets = await self.pushd.subscribe(self.name), []
        publishing = self.start(publish())
        while (event := await self.short_read(subscription)) is not False:
            offsets += [event.offset] if event else []
            if self.random.random() < 0.1:
                await self.interrupted(subscription.aclose())
                subscription = await self.pushd.subscribe(self.name, after=subscription.cursor)
        await publishing
        self.assertEqual(offsets, list(range(1, 3 * ROUNDS + 2)))

    async def test_a_job_is_acknowledged_only_after_its_handler_has_returned(self):
        consumer, jobs, returned = f"/v1/consumers/{self.name}", set(range(2 * ROUNDS)), set()
        await self.pushd.request(consumer, method="PUT", body={"topics": [self.name], "lease": "8s"})
        await self.pushd.request("/v1/events", method="POST", body=[{"topic": self.name, "data": n} for n in jobs])

        async def handler(event):
            await self.moment()
            returned.add(event.data)

        for _ in range(ROUNDS):
            worker = self.start(self.pushd.consume(self.name, handler, concurrency=4))
            for _ in range(self.random.randint(1, 3)):
                await self.moment()
                worker.cancel()
            await self.finished(worker)
            self.assertTrue(worker.cancelled(), worker)
        self.start(self.pushd.consume(self.name, handler, concurrency=4))
        await until(lambda: returned == jobs)  # a job that was acknowledged too early never returns

    async def test_a_writer_leaves_no_stream_or_an_ended_one(self):
        async def write(topic):
            source = self.model(WORDS[:3])
            outcome = await self.interrupted(self.pushd.write_stream(topic, source))
            text, error = await text_of(self.pushd.read_stream(topic, silence=PATIENCE))
            if error is None:
                self.assertEqual(text, "".join(WORDS[:3]))
            else:
                self.assertIn((outcome, error), [(None, "stream_failed"), (None, "no_such_topic")])
                self.assertTrue("".join(WORDS).startswith(text), text)
            self.assertTrue(error == "no_such_topic" or source.ag_frame is None, "the source is not closed")

        for n in range(ROUNDS):
            await write(f"{self.name}.{n}")

    async def test_a_reader_gets_the_exact_text(self):
        words, text = WORDS * (ROUNDS // 10), ""
        writing = self.start(self.pushd.write_stream(self.name, self.model(words)))
        await anext(await self.pushd.subscribe(self.name, after="earliest"))
        reader = self.pushd.read_stream(self.name)
        while (chunk := await self.short_read(reader)) is not False:
            text += chunk or ""
        self.assertEqual((await writing, text), ("complete", "".join(words)))

    async def test_aclose_ends_every_operation(self):
        await self.pushd.request(f"/v1/consumers/{self.name}", method="PUT", body={"topics": [self.name]})

        async def subscribe(client):
            async for _ in await client.subscribe(self.name, after="earliest"):
                pass

        for n in range(ROUNDS // 2):
            client, topic = self.client(URL, self.token), f"{self.name}.{n}"
            calls = [client.publish(self.name, n), subscribe(client), client.write_stream(topic, self.model(WORDS))]
            calls += [text_of(client.read_stream(topic)), client.consume(self.name, lambda _: self.moment())]
            tasks = [self.start(call) for call in calls]
            await self.moment()
            await self.interrupted(client.aclose())
            await client.aclose()
            for task in tasks:
                await self.finished(task)
                error = task.exception()
                self.assertTrue(error is None or (isinstance(error, pushd.Error) and error.code == "closed"), error)

    async def test_waiting_subscriptions_hold_no_thread_and_delay_no_publish(self):
        self.patch("pushd._aio.subscription.POLL_WAIT", 55)
        threads, topics = threading.active_count(), [f"{self.name}.{n}" for n in range(120)]  # aiohttp's pool has 100
        reads = [self.start(anext(await self.pushd.subscribe(topic))) for topic in topics]
        await asyncio.sleep(0.1)
        await asyncio.wait_for(self.pushd.publish(topics[-1], "last"), PATIENCE)
        self.assertEqual(((await reads[-1]).data, threading.active_count()), ("last", threads))


if __name__ == "__main__":
    unittest.main()
