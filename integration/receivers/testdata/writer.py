"""Writes one attempt of an answer with the Python client. The type language in writer_test.go has its protocol."""

import asyncio
import json
import sys
from collections.abc import AsyncIterator

import pushd


async def feed(queues: list[asyncio.Queue[bytes]]) -> None:
    """Copies each line of the input to every queue, and an empty one at its end."""
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    line = b"\n"
    while line:
        line = await lines.readline()
        for queue in queues:
            queue.put_nowait(line)


async def source(lines: asyncio.Queue[bytes], index: int) -> AsyncIterator[str]:
    while line := await lines.get():
        chunks = json.loads(line)
        if chunks is None:
            raise RuntimeError("the model has failed")
        if chunks[index]:
            yield chunks[index]


async def main() -> None:
    job = json.loads(sys.argv[1])
    queues: list[asyncio.Queue[bytes]] = [asyncio.Queue() for _ in job["topics"]]
    feeding = asyncio.create_task(feed(queues))
    async with pushd.AsyncClient(job["urls"], job["token"]) as client:
        writes = [
            client.write_stream(topic, source(queues[index], index), restart=job["restart"])
            for index, topic in enumerate(job["topics"])
        ]
        for result in await asyncio.gather(*writes, return_exceptions=True):
            print(f"raised {result!r}" if isinstance(result, BaseException) else result)
    feeding.cancel()


if __name__ == "__main__":
    asyncio.run(main())
