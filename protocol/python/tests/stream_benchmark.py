"""Measures plain streams beside a release's client, and writers with restart. DESIGN.md has the method and results.

A Go benchmark starts a node, and sets PUSHD_SERVER and RELEASED_CLIENT.
"""

import asyncio
import importlib.util
import os
import sys
import time
from collections.abc import Awaitable, Callable
from statistics import median
from types import ModuleType
from typing import Any
from uuid import uuid4

from benchmark import ROUNDS, SECONDS, URL, check_texts, model

import pushd

CHUNKS = 1000
STORED_CHUNKS = 9000  # within the default retention


def import_release() -> ModuleType:
    spec = importlib.util.spec_from_file_location("released", os.environ["RELEASED_CLIENT"] + "/pushd/__init__.py")
    assert spec and spec.loader
    sys.modules["released"] = module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


async def compare(name: str, clients: list[Any], measure: Callable[[Any], Awaitable[float]]) -> None:
    """measure returns seconds. The clients take turns at going first, and a first round warms them up."""
    costs: dict[Any, list[float]] = {client: [] for client in clients}
    for turn in range(2 * ROUNDS + 2):
        for client in reversed(clients) if turn % 2 else clients:
            costs[client].append(await measure(client) * 1e6)
    ours, released = (values[1:] for values in costs.values())
    ratio = median(a / b for a, b in zip(ours, released, strict=True))
    print(f"{name}: {median(ours):.1f} µs, released {median(released):.1f} µs, ratio {ratio:.2f}")


async def write_cpu(client: Any) -> float:
    began = time.thread_time()
    await client.write_stream(uuid4().hex, model(CHUNKS))
    return (time.thread_time() - began) / CHUNKS


async def store(client: pushd.AsyncClient, chunks: int) -> str:
    topic = uuid4().hex
    await client.publish(topic, "", type="start", id="w.1")
    for first in range(2, chunks + 2, 100):
        batch = [{"topic": topic, "data": "word ", "id": f"w.{offset}"} for offset in range(first, first + 100)]
        await client.request("/v1/events", method="POST", body=batch)
    await client.end(topic, "complete")
    return topic


async def readers(clients: list[Any], chunks: int) -> None:
    topic = await store(clients[0], chunks)

    async def read_cpu(client: Any) -> float:
        began = time.thread_time()
        assert sum([1 async for _ in client.read_stream(topic)]) == chunks
        return (time.thread_time() - began) / chunks

    async def first_text(client: Any) -> float:
        began = time.monotonic()
        async with client.read_stream(topic) as reader:
            await anext(reader)
            return time.monotonic() - began

    await compare(f"CPU per chunk read, of {chunks}", clients, read_cpu)
    await compare(f"first text of {chunks} chunks", clients, first_text)


async def round_trip(client: Any) -> float:
    began = time.monotonic()
    await client.request("/v1/topics/empty/events?after=-1")
    return time.monotonic() - began


async def restarting_writer(client: pushd.AsyncClient) -> None:
    times = []
    for topic in [uuid4().hex for _ in range(ROUNDS)]:
        began = time.monotonic()
        await client.write_stream(topic, model(CHUNKS), restart=True)
        times.append((time.monotonic() - began) / SECONDS)
        await check_texts(client, [topic], CHUNKS)
    print(f"a writer with restart: {median(times):.3f} of the model's time (at most {max(times):.3f})")


async def main() -> None:
    async with pushd.AsyncClient(URL) as ours, import_release().AsyncClient(URL) as released:
        await compare("CPU per chunk written", [ours, released], write_cpu)
        await compare("a round trip", [ours, released], round_trip)
        for chunks in 100, CHUNKS, STORED_CHUNKS:
            await readers([ours, released], chunks)
        await restarting_writer(ours)


if __name__ == "__main__":
    asyncio.run(main())
