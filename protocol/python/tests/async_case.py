"""What the tests of AsyncClient need around them."""

import asyncio
import gc
import socket
import unittest
import warnings

import aiohttp  # noqa: F401 - so that its import is outside the checks for warnings

import pushd
from fake import PATIENCE, Case


def loop_sockets():
    """Those of a fake node block, and uvloop has a Unix socket pair of its own."""
    sockets = [one for one in gc.get_objects() if type(one) is socket.socket and one.family != socket.AF_UNIX]
    return {one for one in sockets if one.fileno() >= 0 and one.gettimeout() == 0}


async def until(condition):
    deadline = asyncio.get_running_loop().time() + PATIENCE
    while not condition():
        assert asyncio.get_running_loop().time() < deadline, "the condition was not met"
        await asyncio.sleep(0.002)


async def forever(_event=None):
    await asyncio.Event().wait()


async def text_of(reader):
    """Returns the text of a stream, and the code of its error."""
    text = ""
    try:
        async for chunk in reader:
            text += chunk
    except pushd.Error as error:
        return text, error.code
    return text, None


class Source:
    """A model that yields chunks, and then waits for more. An exception among them is raised, and None ends it."""

    def __init__(self, *chunks):
        self.queue, self.taken, self.closed = asyncio.Queue(), 0, False
        self.put(*chunks)

    def put(self, *chunks):
        for chunk in chunks:
            self.queue.put_nowait(chunk)

    def __aiter__(self):
        return self

    async def __anext__(self):
        chunk = await self.queue.get()
        if chunk is None or isinstance(chunk, BaseException):
            raise StopAsyncIteration if chunk is None else chunk
        self.taken += 1
        return chunk

    async def aclose(self):
        self.closed = True


class AsyncCase(Case, unittest.IsolatedAsyncioTestCase):
    """Runs in asyncio's debug mode, and fails if a task, a socket or a warning is left once its clients are closed."""

    tolerated = None  # the text of a complaint

    async def asyncSetUp(self):
        loop = asyncio.get_running_loop()
        self.assertTrue(loop.get_debug())
        loop.slow_callback_duration = PATIENCE
        self.patch("linecache.checkcache", lambda *_: None)  # debug mode would check each file of each stack it saves
        for module in "driver", "worker", "stream_writer":
            self.patch(f"pushd._aio.{module}.CLEANUP_SECONDS", PATIENCE)
        gc.freeze()  # so that collecting garbage and searching for sockets are quick
        self.clients, self.tasks, self.complaints = [], [], []
        loop.set_exception_handler(lambda _, context: self.complaints.append(context))
        recording = warnings.catch_warnings()
        recording.__enter__()
        self.addCleanup(recording.__exit__, None, None, None)
        warnings.simplefilter("always")
        warnings.showwarning = lambda message, *_, **__: self.complaints.append(message)

    async def asyncTearDown(self):
        for client in self.clients:
            await asyncio.wait_for(client.aclose(), PATIENCE)
        self.assertEqual([task for task in asyncio.all_tasks() if task.get_name() == "pushd"], [])
        self.assertEqual(loop_sockets(), set())
        await asyncio.wait_for(asyncio.gather(*self.tasks, return_exceptions=True), PATIENCE)
        self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})
        self.clients = self.tasks = None
        gc.collect()
        self.assertEqual([one for one in self.complaints if not self.tolerated or self.tolerated not in str(one)], [])

    def client(self, *args, **kwargs):
        self.clients.append(pushd.AsyncClient(*args, **kwargs))
        return self.clients[-1]

    def start(self, awaitable):
        self.tasks.append(asyncio.ensure_future(awaitable))
        return self.tasks[-1]

    async def arrival(self, node, action):
        await until(lambda: not node.arrivals[action].empty())
        return node.next(action)

    async def cancel(self, task):
        task.cancel()
        await until(task.done)
        self.assertTrue(task.cancelled(), task)

    async def assert_raises(self, code, awaitable, text=""):
        with self.assertRaises(pushd.Error) as caught:
            await asyncio.wait_for(awaitable, PATIENCE)
        self.assertEqual(caught.exception.code, code, caught.exception)
        self.assertIn(text, str(caught.exception))
        return caught.exception
