"""Measures AsyncClient beside plain aiohttp and the JavaScript writer. DESIGN.md has the method and the results.

A Go benchmark starts a node, and sets PUSHD_SERVER and STREAM_LOAD. Arguments select measurements by name.
"""

import asyncio
import gc
import json
import os
import subprocess
import sys
import threading
import time
from contextlib import asynccontextmanager
from pathlib import Path
from statistics import median
from uuid import uuid4

import aiohttp

import pushd
from pushd._aio.http import Node

URL = os.environ["PUSHD_SERVER"]
ROUNDS = 9
ORDER = {"item": "coffee", "quantity": 2, "price": 3.2}
SECONDS = 2  # that a model takes


class Plain:
    """The same requests on aiohttp alone, without retries, checks or typed results."""

    def __init__(self):
        self.session = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))

    async def publish(self, topic, data):
        id = str(uuid4())
        url, headers = f"{URL}/v1/topics/{topic}/events", {"Pushd-Event-Id": id}
        async with self.session.post(url, params={"id": id}, headers=headers, json=data) as response:
            return await response.json()

    async def subscribe(self, topic, after):
        async def poll(cursor, wait):
            query = {"topic": topic, "after": cursor, "deletions": 1, "limit": 1000, "wait": wait}
            async with self.session.get(f"{URL}/v1/events", params=query) as response:
                return await response.json()

        async def events(page):
            while True:
                for event in page["events"]:
                    yield event
                if page.get("ended"):
                    return
                page = await poll(page["cursor"], "15s")

        return events(await poll(after, "0s"))

    async def aclose(self):
        await self.session.close()


@asynccontextmanager
async def connect(kind):
    client = Plain() if kind == "plain" else pushd.AsyncClient(URL)
    try:
        yield client
    finally:
        await client.aclose()


async def compare(name, measure):
    """measure returns how many operations it has made. The clients take turns, and a first round warms them up."""
    costs = {"pushd": [], "plain": []}
    async with connect("pushd") as ours, connect("plain") as plain:
        for _ in range(ROUNDS + 1):
            for kind, client in ("pushd", ours), ("plain", plain):
                began = time.thread_time()
                count = await measure(client)
                costs[kind].append((time.thread_time() - began) / count * 1e6)
    ratios = sorted(a / b for a, b in zip(costs["pushd"][1:], costs["plain"][1:], strict=True))
    print(
        f"{name}: {median(costs['pushd'][1:]):.1f} µs, plain {median(costs['plain'][1:]):.1f} µs, "
        f"ratio {median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})"
    )


async def publishes():
    async def measure(client):
        for _ in range(300):
            await client.publish("benchmark", ORDER)
        return 300

    await compare("CPU per publish", measure)


async def live_events():
    publisher = pushd.Client(URL)  # in another thread, whose CPU time is not counted

    def publish(topic):
        for _ in range(299):
            publisher.publish(topic, ORDER)
        publisher.end(topic)

    async def measure(client):
        topic = uuid4().hex
        subscription = await client.subscribe(topic, after="latest")
        threading.Thread(target=publish, args=[topic]).start()
        return sum([1 async for _ in subscription])

    await compare("CPU per live event", measure)


async def stored_events():
    publisher, topic = pushd.Client(URL), uuid4().hex
    for _ in range(9):
        publisher.request("/v1/events", method="POST", body=[{"topic": topic, "data": ORDER}] * 1000)
    publisher.end(topic)

    async def measure(client):
        return sum([1 async for _ in await client.subscribe(topic, after="earliest")])

    await compare("CPU per event of a backlog", measure)


def resident_kib():
    gc.collect()
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1024


async def hold(kind):
    """Runs in a process of its own."""
    async with connect(kind) as client:
        await client.publish("benchmark", "")
        before = resident_kib()
        reads = [
            asyncio.ensure_future(anext(await client.subscribe(f"quiet.{n}", after="latest"))) for n in range(1000)
        ]
        await asyncio.sleep(2)
        print(json.dumps([(resident_kib() - before) / 1000, threading.active_count()]))
        assert not any(read.done() for read in reads)
        for read in reads:
            read.cancel()
        await asyncio.wait(reads)


async def waiting_subscriptions():
    (ours, threads), (plain, _) = (
        json.loads(subprocess.check_output([sys.executable, "-B", __file__, "hold", kind]))
        for kind in ("pushd", "plain")
    )
    print(
        f"1,000 subscriptions: {ours:.1f} KiB each, plain {plain:.1f} KiB, ratio {ours / plain:.2f}; {threads} thread"
    )


async def model(chunks):
    """Keeps to its schedule, as a remote model does."""
    began = time.monotonic()
    for n in range(chunks):
        if (delay := began + (n + 1) * SECONDS / chunks - time.monotonic()) > 0:
            await asyncio.sleep(delay)
        yield f"word{n} "


async def check_texts(client, topics, chunks):
    want = "".join(f"word{n} " for n in range(chunks))
    for topic in topics:
        assert "".join([text async for text in client.read_stream(topic)]) == want, topic


async def one_stream():
    sent, exchange, results = [], Node.exchange, []
    Node.exchange = lambda node, send: sent.append(send) or exchange(node, send)
    async with connect("pushd") as client:
        for topic in [uuid4().hex for _ in range(ROUNDS)]:
            sent.clear()
            began = time.monotonic()
            await client.write_stream(topic, model(1000))
            results.append(((time.monotonic() - began) / SECONDS, len(sent)))
            await check_texts(client, [topic], 1000)
    Node.exchange = exchange
    times, requests = zip(*results, strict=True)
    print(f"one stream: {median(times):.3f} of the model's time (at most {max(times):.3f}), {max(requests)} requests")


async def write_beside_javascript(streams, chunks):
    async with connect("pushd") as client:
        for writer in "Python", "JavaScript":
            prefix, began, cpu = uuid4().hex, time.monotonic(), time.process_time()
            topics = [f"{prefix}.{n}" for n in range(streams)]
            if writer == "Python":
                await asyncio.gather(*(client.write_stream(topic, model(chunks)) for topic in topics))
                cpu = time.process_time() - cpu
            else:
                arguments = [os.environ["STREAM_LOAD"], URL, prefix, str(streams), str(chunks), str(SECONDS)]
                cpu = float(subprocess.check_output(["node", *arguments]))
            elapsed, cost = time.monotonic() - began, cpu / streams / chunks * 1e6
            await check_texts(client, topics, chunks)
            print(f"{streams} streams of {chunks} chunks in {writer}: {cost:.0f} µs per chunk, {elapsed:.1f} s, exact")


async def many_streams():
    await write_beside_javascript(10, 80)  # too slow to be joined
    await write_beside_javascript(200, 1000)


if __name__ == "__main__":
    if sys.argv[1:2] == ["hold"]:
        asyncio.run(hold(sys.argv[2]))
    else:
        for measurement in publishes, live_events, stored_events, waiting_subscriptions, one_stream, many_streams:
            if measurement.__name__ in (sys.argv[1:] or [measurement.__name__]):
                asyncio.run(measurement())
