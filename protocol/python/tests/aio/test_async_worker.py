"""What cancellation means for a worker, against a scripted node."""

import asyncio
import subprocess
import sys

from async_case import AsyncCase, forever, until
from fake import HANG, PATIENCE, PUBLISHED
from test_worker import DONE, leased, refused

RELEASE = {"receipts": ["r1"], "release": True}
INTERRUPTED = """
import asyncio, signal, sys, pushd

async def handler(event):
    asyncio.get_running_loop().call_soon(signal.raise_signal, signal.SIGINT)
    await asyncio.sleep(0.1 if sys.version_info >= (3, 11) else 100)

async def main():
    async with pushd.AsyncClient(sys.argv[1]) as client:
        await client.consume("c", handler)

signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    asyncio.run(main())
except KeyboardInterrupt:
    print("interrupted")
"""


class Cancellation(AsyncCase):
    async def running(self, handler, *pulls, options=None, **scripts):
        """Returns once the handler of the first event has started."""
        self.states, self.finish = [], asyncio.Event()
        results = {"ack": [DONE], "nack": [DONE], "extend": [DONE]} | scripts
        self.fake = self.node(PUBLISHED, pull=[*(pulls or [leased(1)]), HANG], **results)

        async def watched(event):
            self.states.append("started")
            try:
                await handler(event)
            except asyncio.CancelledError:
                self.states.append("canceled")
                raise

        worker = self.start(self.client(self.fake.url).consume("c", watched, **options or {}))
        await until(lambda: self.states)
        return worker

    async def patient(self, _event):
        await self.finish.wait()

    async def stubborn(self, _event):
        try:
            await forever()
        except asyncio.CancelledError:
            self.states.append("ignored")

    def results(self):
        return self.fake.bodies("ack"), self.fake.bodies("nack")

    async def test_the_first_cancellation_keeps_the_lease_and_waits(self):
        self.patch("pushd._leases.Lease.seconds_until_due", lambda _: 0.01)
        worker = await self.running(self.patient)
        worker.cancel()
        extensions = len(self.fake.bodies("extend"))
        await until(lambda: len(self.fake.bodies("extend")) > extensions + 2)
        self.assertFalse(worker.done())
        self.finish.set()
        await until(worker.cancelled)
        self.assertEqual((self.states, self.results()), (["started"], ([{"receipts": ["r1"]}], [])))

    async def test_the_second_cancels_the_handler_and_releases_its_event(self):
        for handler, state in (forever, "canceled"), (self.stubborn, "ignored"):
            worker = await self.running(handler)
            worker.cancel()
            await asyncio.sleep(0)
            await self.cancel(worker)
            self.assertEqual((self.states, self.results()), (["started", state], ([], [RELEASE])))

    async def test_the_second_does_not_wait_for_a_silent_node(self):
        self.patch("pushd._aio.worker.CLEANUP_SECONDS", 0.01)
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 10 * PATIENCE)
        self.patch("pushd._aio.worker.SETTLE_SECONDS", 10 * PATIENCE)
        worker = await self.running(forever, nack=[HANG])
        worker.cancel()
        await asyncio.sleep(0)
        await self.cancel(worker)

    async def test_a_timeout_cancels_the_handler_and_fails_the_attempt(self):
        for handler, state in (forever, "canceled"), (self.stubborn, "ignored"):
            await self.running(handler, options={"timeout": 0.01})
            self.assertIn("handler_timeout", (await self.arrival(self.fake, "nack")).json["error"])
            await until(lambda: len(self.states) == 2)
            self.assertEqual((self.states, self.fake.bodies("ack")), (["started", state], []))

    async def test_a_lost_lease_cancels_the_handler_and_stores_nothing(self):
        for handler, state in (forever, "canceled"), (self.stubborn, "ignored"):
            await self.running(handler, leased(1, lease_ms=1000), extend=[refused("lease_lost")])
            await until(lambda: len(self.fake.bodies("pull")) == 2)
            self.assertEqual((self.states, self.results()), (["started", state], ([], [])))

    async def test_a_handler_that_ignores_its_timeout_keeps_its_slot(self):
        async def handler(event):
            await self.stubborn(event)
            await self.patient(event)

        with self.assertLogs("pushd", "WARNING") as logs:
            await self.running(handler, leased(1, lease_ms=1000), options={"timeout": 0.01})
            await until(lambda: any("keeps its slot" in line for line in logs.output))
        self.assertEqual(len(self.fake.bodies("pull")), 1)
        self.finish.set()
        await until(lambda: len(self.fake.bodies("pull")) == 2)

    async def test_a_cancellation_inside_the_handler_only_fails_the_attempt(self):
        async def handler(event):
            if event.offset == 1:
                raise asyncio.CancelledError

        await self.running(handler, leased(1), leased(2))
        self.assertEqual((await self.arrival(self.fake, "ack")).json, {"receipts": ["r2"]})
        self.assertIn("CancelledError", self.fake.bodies("nack")[0]["error"])

    async def test_aclose_waits_for_a_handler_that_uses_the_client(self):
        async def handler(event):
            await self.patient(event)
            await self.clients[0].publish("a", "")

        worker = await self.running(handler)
        closing = self.start(self.clients[0].aclose())
        await asyncio.sleep(0.05)
        self.finish.set()
        await asyncio.gather(worker, closing)
        self.assertEqual(self.results(), ([{"receipts": ["r1"]}], []))

    async def test_canceling_aclose_cancels_the_handler(self):
        worker = await self.running(forever)
        closing = self.start(self.clients[0].aclose())
        await asyncio.sleep(0.05)
        await self.cancel(closing)
        await worker
        self.assertEqual((self.states, self.results()), (["started", "canceled"], ([], [RELEASE])))

    async def test_an_event_of_asyncio_stops_it(self):
        stop = asyncio.Event()
        worker = await self.running(lambda _: asyncio.sleep(0), options={"stop": stop})
        stop.set()
        self.assertIsNone(await asyncio.wait_for(worker, PATIENCE))

    async def test_ctrl_c_settles_the_running_event(self):
        """Python 3.10 cancels every task, and later versions only the main one."""
        self.fake = self.node(pull=[leased(1), HANG], ack=[DONE], nack=[DONE])
        command = [sys.executable, "-W", "error::ResourceWarning", "-c", INTERRUPTED, self.fake.url]
        result = subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE)
        self.assertEqual((result.stdout, result.stderr), ("interrupted\n", ""))
        self.assertEqual(
            self.results(), ([{"receipts": ["r1"]}], []) if sys.version_info >= (3, 11) else ([], [RELEASE])
        )
