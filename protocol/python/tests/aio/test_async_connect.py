"""Calls that are interrupted while they connect.

On uvloop, a careless cancellation leaves a socket object whose descriptor is closed. AsyncCase reports that socket,
unless the process aborts first.
"""

import asyncio
import socket
from unittest import mock

import aiohttp

from async_case import AsyncCase, loop_sockets, until
from fake import PATIENCE, PUBLISHED

TURNS = 12  # of the loop; more than the cancellation of a connect takes


async def turns(count: int) -> None:
    for _ in range(count):
        await asyncio.sleep(0)


class Connects(AsyncCase):
    def announce_connect(self, lead: int) -> asyncio.Event:
        """Returns an event that is set lead turns before the loop's next create_connection."""
        loop, announced = asyncio.get_running_loop(), asyncio.Event()

        async def create_connection(*args: object, **kwargs: object) -> object:
            del loop.create_connection
            announced.set()
            await turns(lead)
            return await loop.create_connection(*args, **kwargs)

        loop.create_connection = create_connection
        return announced

    async def test_a_call_can_be_canceled_at_every_turn(self) -> None:
        node = self.node(PUBLISHED)
        for lead in range(TURNS):
            client, announced = self.client(node.url), self.announce_connect(lead)
            publishing = self.start(client.publish("a", ""))
            await announced.wait()
            while publishing.cancel():  # at every await, as Starlette does
                await turns(1)
            await client.publish("a", "")

    async def test_the_client_can_be_closed_at_every_turn(self) -> None:
        node = self.node(PUBLISHED)
        for lead in range(TURNS):
            client, announced = self.client(node.url), self.announce_connect(lead)
            self.start(client.publish("a", ""))
            await announced.wait()
            await client.aclose()

    async def test_a_connect_can_time_out_at_every_turn(self) -> None:
        node = self.node(PUBLISHED)
        for lead in range(TURNS):
            announced = self.announce_connect(lead)

            async def time_out(*_: object, announced: asyncio.Event = announced) -> bool:
                return not await announced.wait()

            with mock.patch("pushd._aio.connector.join", time_out):
                request = self.client(node.url, max_wait=0.001).publish("a", "")
                await self.assert_raises("unreachable", request, "timed out")

    async def test_a_connection_that_another_call_has_taken_is_not_idle(self) -> None:
        """The second call finds no idle connection, but its task does, because the first has just released one."""
        client = self.client(self.node(PUBLISHED).url)
        connect, release, held, unguarded = aiohttp.TCPConnector.connect, asyncio.Event(), [], []

        async def held_connect(*args: object, **kwargs: object) -> object:
            if asyncio.current_task() in self.tasks:
                unguarded.append(asyncio.current_task())
            elif not held:
                held.append(asyncio.current_task())
                await release.wait()
                self.start(client.publish("a", "third"))
            return await connect(*args, **kwargs)

        with mock.patch.object(aiohttp.TCPConnector, "connect", held_connect):
            second = self.start(client.publish("a", "second"))
            await until(lambda: held)
            await client.publish("a", "first")
            release.set()
            await second
            await self.tasks[-1]
        self.assertEqual(unguarded, [])

    async def test_a_node_that_accepts_nothing_delays_neither_a_cancellation_nor_aclose(self) -> None:
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 10 * PATIENCE)
        frozen = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(frozen.close)
        removed = self.fill_backlog(socket.create_server(("127.0.0.1", 0)))
        for url in f"http://127.0.0.1:{removed}", f"https://127.0.0.1:{frozen.getsockname()[1]}":
            client = self.client(url, max_wait=10 * PATIENCE)
            canceled, closed = self.start(client.publish("a", "")), self.start(client.publish("a", ""))
            await until(lambda: len(loop_sockets()) == 2)
            await turns(TURNS)
            await self.cancel(canceled)
            self.assertEqual(len([task for task in asyncio.all_tasks() if task.get_name() == "pushd"]), 1)
            await client.aclose()
            await self.assert_raises("closed", closed)
            await until(lambda: not loop_sockets())
