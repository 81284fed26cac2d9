"""An application of Python's AsyncClient. integration/internal/cell has its protocol."""

import asyncio
import json
import sys
import traceback
from contextlib import suppress

import aiohttp
import pushd

from worker_gaps import watch_gaps

CONCURRENCY = 16


class Planned(Exception):
    """The application's own failure."""


class App:
    """The application of one cell. It leaves a receiver by canceling its task."""

    def __init__(self, number, cell):
        self.number, self.cell, self.cursor = number, cell, cell["after"]
        self.client = pushd.AsyncClient(cell["urls"], self.token)
        self.going = asyncio.Event()
        self.finished = False
        self.receiving = None
        self.limit = None  # of each read, in seconds
        self.characters = 0  # of the stream so far
        self.running = asyncio.create_task(self.run())

    async def token(self):
        async with aiohttp.request("GET", self.cell["token_url"]) as response:
            return await response.text()

    def report(self, **fields):
        print(json.dumps({"id": self.number, **fields}), flush=True)

    def missed(self, gap):
        self.report(gap={"from": gap.first, "to": gap.last})

    def stop(self):
        self.finished = True
        self.going.set()
        self.leave()

    def leave(self):
        receiving, self.receiving = self.receiving, None  # a second cancellation would cancel a worker's handlers
        if receiving:
            receiving.cancel()

    async def run(self):
        self.report(ready=True)
        await self.going.wait()
        try:
            async with self.client:
                while not self.finished:
                    self.receiving = asyncio.create_task(getattr(self, self.cell["receiver"])())
                    with suppress(asyncio.CancelledError, Planned):
                        await self.receiving
        except Exception:  # noqa: BLE001 - the test reports it
            self.report(error=traceback.format_exc())
        self.report(done=True)

    async def act(self, token):
        """Performs the cell's action if the token is marked."""
        ms = self.cell["marks"].pop(token, None)
        if ms is None:
            return
        if self.cell["action"] == "timeout":
            self.limit = ms / 1000
            return
        if self.cell["action"] == "cancel":
            asyncio.get_running_loop().call_later(ms / 1000, self.cancel)
            return
        self.report(acted=True)
        match self.cell["action"]:
            case "slow":
                await asyncio.sleep(ms / 1000)
            case "throw":
                raise Planned
            case "publish":
                await self.client.publish("replies", token)
            case "unsubscribe":
                self.leave()
                await asyncio.sleep(0)

    def cancel(self):
        self.leave()
        self.report(acted=True)

    async def read(self, iterator):
        """Returns the next item, or None at the end."""
        while self.limit is not None:
            try:
                return await asyncio.wait_for(anext(iterator, None), self.limit)
            except asyncio.TimeoutError:
                self.limit = None
                self.report(acted=True)
        return await anext(iterator, None)

    async def subscribe(self):
        subscription = await self.client.subscribe(self.cell["topic"], after=self.cursor, on_gap=self.missed)
        async with subscription:
            try:
                while event := await self.read(subscription):
                    if event.type == "token":
                        self.report(got=event.data)
                        await self.act(event.data)
            finally:
                self.cursor = subscription.cursor
        self.finished = True

    async def read_stream(self):
        position = 0
        async with self.client.read_stream(self.cell["topic"]) as reader:
            while text := await self.read(reader):
                position += len(text)
                if position > self.characters:  # a new reader begins again
                    self.characters = position
                    self.report(got=text)
                    await self.act(text)
        self.finished = True

    async def answer(self):
        """After a restart it returns early, and so reads anew."""
        text, status, code = "", "failed", ""
        try:
            silence = self.cell["silence_ms"] / 1000 or 120
            async with self.client.read_stream(self.cell["topic"], silence=silence) as reader:
                async for chunk in reader:
                    text += chunk
                    self.report(view={"text": text, "status": "streaming"})
                status = reader.outcome
        except pushd.Error as error:
            if error.code == "stream_restarted":
                return
            status, code = "stalled" if error.code == "stream_stalled" else "failed", error.code
        self.report(view={"text": text, "status": status, "code": code})
        self.finished = True

    async def consume(self):
        async def handler(event):
            if event.type == "token":
                await self.act(event.data)
                self.report(got=event.data, attempt=event.attempt)

        with watch_gaps(self.cell["consumer"], self.missed):
            await self.client.consume(self.cell["consumer"], handler, concurrency=CONCURRENCY)


async def main():
    apps = {}
    while line := await asyncio.to_thread(sys.stdin.readline):
        order = json.loads(line)
        number = order["id"]
        if "start" in order:
            apps[number] = App(number, order["start"])
        elif "go" in order:
            apps[number].going.set()
        else:
            apps[number].stop()


if __name__ == "__main__":
    asyncio.run(main())
