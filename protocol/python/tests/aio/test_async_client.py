"""Connections, tokens and subscriptions under cancellation, against a scripted node."""

import asyncio
import inspect
import os
import secrets
import socket
import threading
from unittest import mock

import aiohttp

from async_case import AsyncCase, forever, until
from fake import DROP, HANG, PATIENCE, PUBLISHED, Handler, page, problem
from test_subscription import GAP


def after(gate, response):
    return lambda _: gate.wait(PATIENCE) and response


class Connections(AsyncCase):
    async def test_a_put_or_a_delete_is_not_repeated(self):
        with mock.patch.object(Handler, "do_PUT", Handler.do_POST, create=True):
            for method in "PUT", "DELETE":
                node = self.node(DROP, PUBLISHED)
                await self.assert_raises("unreachable", self.client(node.url).request("/v1/events", method=method))
                self.assertEqual(len(node.seen), 1)

    async def test_a_node_that_takes_no_upload_is_left(self):
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 0.2)
        self.patch("pushd._cluster.UPLOAD_PER_BYTE", 0)
        frozen = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(frozen.close)
        client = self.client(f"http://127.0.0.1:{frozen.getsockname()[1]}")
        request = client.request("/v1/events", method="POST", body=bytes(16 << 20), timeout=0.2)
        await self.assert_raises("unreachable", request, "timed out")
        if aiohttp.__version__.startswith("3.13."):  # it abandons a future of an interrupted upload
            self.tolerated = "ConnectionError('Connection lost')"

    async def test_the_largest_payload_causes_no_warning(self):
        node = self.node(PUBLISHED)
        await self.client(node.url).publish("a", bytes(2_000_000))
        self.assertEqual(node.seen[0].body, bytes(2_000_000))

    async def test_idle_connections_are_dropped_after_a_timeout(self):
        together = threading.Barrier(3, timeout=PATIENCE)
        node = self.node(*[lambda _: (together.wait(), PUBLISHED)[1]] * 3, HANG, PUBLISHED)
        client = self.client(node.url)
        await asyncio.gather(*(client.publish("a", "") for _ in range(3)))
        await client.request("/v1/events", timeout=0.5)
        self.assertNotIn(node.seen[-1].port, [seen.port for seen in node.seen[:3]])

    async def test_a_path_is_sent_as_it_is_and_cookies_are_ignored(self):
        node, path = self.node((*PUBLISHED, {"Set-Cookie": "a=b"})), "/v1/a%2Fb/../events?a=%7E%2B+"
        client = self.client(node.url.replace("127.0.0.1", "localhost"))
        for _ in range(2):
            await client.request(path)
        self.assertEqual([(seen.target, seen.headers["Cookie"]) for seen in node.seen], [(path, None)] * 2)

    async def test_a_long_link_header_is_read(self):
        if "max_field_size" not in inspect.signature(aiohttp.ClientSession).parameters:
            self.skipTest("aiohttp 3.8 has a fixed limit")
        node = self.node((*page("C"), {"Link": secrets.token_hex(16_000)}))
        self.assertEqual((await self.client(node.url).request("/v1/events", timeout=PATIENCE))[:2], '{"')

    async def test_an_error_quotes_no_query(self):
        self.patch("pushd._cluster.FIRST_PAUSE", PATIENCE)
        with mock.patch.dict(os.environ, {"https_proxy": self.node(other=[(407, b"")]).url}, clear=True):
            client = self.client("https://push.invalid", max_wait=0.01)
        error = await self.assert_raises("unreachable", client.request("/v1/events?token=hunter2"), "407")
        self.assertNotIn("hunter2", str(error))

    async def test_aclose_interrupts_a_pause(self):
        node = self.node(problem(429, "too_many_requests", retry_after_ms=200_000))
        client = self.client(node.url, max_wait=1000)
        with self.assertLogs("pushd", "INFO") as logs:
            publishing = self.start(client.publish("a", ""))
            await until(lambda: logs.output)
        await client.aclose()
        await self.assert_raises("closed", publishing)


class Tokens(AsyncCase):
    async def test_canceling_one_request_leaves_the_token_call_to_the_others(self):
        calls, ready = [], asyncio.Event()

        async def token():
            calls.append(None)
            await ready.wait()
            return "1"

        client = self.client(self.node(PUBLISHED).url, token)
        first, second = self.start(client.publish("a", "")), self.start(client.publish("a", ""))
        await until(lambda: calls)
        await self.cancel(first)
        ready.set()
        self.assertEqual(((await second).offset, len(calls)), (1, 1))

    async def test_calls_that_hang_cannot_pile_up(self):
        self.patch("pushd._cluster.TOKEN_TIMEOUT", 0)
        self.patch("pushd._cluster.LONGEST_PAUSE", 0.01)
        self.patch("pushd._aio.driver.FIRST_PAUSE", 0.01)
        calls = []

        async def token():
            calls.append(asyncio.current_task())
            return await forever() if len(calls) < 8 else "1"

        await self.client(self.node(PUBLISHED).url, token).publish("a", "")
        self.assertEqual([call.cancelled() for call in calls], [True] * 4 + [False] * 4)

    async def test_a_call_that_hangs_does_not_outlast_max_wait(self):
        self.patch("pushd._cluster.TOKEN_TIMEOUT", 10 * PATIENCE)
        await self.assert_raises("no_token", self.client(self.dead_url(), forever, max_wait=0.01).publish("a", ""))


class Subscriptions(AsyncCase):
    async def test_short_reads_share_one_poll(self):
        gate = threading.Event()
        node = self.node(page("C0"), after(gate, page("P", 1, 2)), HANG)
        subscription = await self.client(node.url).subscribe("a")
        for _ in range(10):
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(subscription), 0.005)
        gate.set()
        await until(lambda: asyncio.all_tasks() == {asyncio.current_task()})
        self.assertEqual(subscription.cursor, "C0")
        self.assertEqual([(await anext(subscription)).offset for _ in range(2)], [1, 2])
        self.assertEqual((subscription.cursor, len(node.seen)), ("P", 2))

    async def test_an_error_waits_for_the_next_read(self):
        gate = threading.Event()
        node = self.node(page("C0"), after(gate, problem(403, "forbidden")), page("P", 1))
        subscription = await self.client(node.url).subscribe("a")
        reading = self.start(anext(subscription))
        await until(lambda: len(node.seen) == 2)
        await self.cancel(reading)
        gate.set()
        await until(lambda: asyncio.all_tasks() == {asyncio.current_task()})
        await self.assert_raises("forbidden", anext(subscription))
        self.assertEqual((await anext(subscription)).offset, 1)

    async def test_a_slow_on_gap_runs_once_and_before_the_next_event(self):
        gaps, ready = [], asyncio.Event()

        async def on_gap(gap):
            gaps.append(gap)
            await ready.wait()

        subscription = await self.client(self.node(page("P", 3, gaps=[GAP])).url).subscribe("a", on_gap=on_gap)
        for _ in range(3):
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(subscription), 0.005)
        ready.set()
        self.assertEqual(((await anext(subscription)).offset, len(gaps)), (3, 1))

    async def test_on_gap_may_close_its_subscription(self):
        client = self.client(self.node(page("P", 3, gaps=[GAP])).url)
        subscription = await client.subscribe("a", on_gap=lambda _: subscription.aclose())
        self.assertIsNone(await anext(subscription, None))

    async def test_tasks_that_share_a_subscription_get_each_event_once(self):
        node = self.node(page("C0"), page("C1", 1), page("C3", 2, 3), page("C4", 4, ended=True))
        subscription = await self.client(node.url).subscribe("a")
        events = await asyncio.gather(*(anext(subscription, None) for _ in range(5)))
        self.assertEqual(sorted(event.offset if event else 0 for event in events), [0, 1, 2, 3, 4])

    async def test_aclose_finishes_a_waiting_read_and_leaves_no_task(self):
        for owner in "subscription", "client":
            node = self.node(page("C"), HANG)
            client = self.client(node.url)
            subscription = await client.subscribe("a")
            reading = self.start(anext(subscription, None))
            await until(lambda node=node: len(node.seen) == 2)
            await (client if owner == "client" else subscription).aclose()
            self.assertLessEqual(asyncio.all_tasks(), {asyncio.current_task(), reading})
            self.assertIsNone(await reading)
