"""Each mistake is named, and the correct program most like it works."""

import asyncio
import functools
import inspect
import subprocess
import sys
import time
import unittest
from concurrent.futures import Future
from unittest import mock

import pushd
from async_case import AsyncCase, Source, forever, until
from fake import HANG, PUBLISHED, Case, page, problem
from test_arguments import NOT_SECONDS, NOT_TOPICS, TABLE, AsyncCallable, coroutine, generator
from test_worker import DONE, leased


async def stream(event=None):
    yield ""


def blocking(event):
    pass


def decorated(function):
    return functools.wraps(function)(lambda *args: function(*args))


def traced(function):
    @functools.wraps(function)
    def wrapper(*args):
        return function(*args)

    return wrapper


def unmarked(function):
    def wrapper(*args):
        return function(*args)

    return wrapper


def bridging(event):
    return asyncio.run(coroutine(event))


NOT_CALLBACKS = [5, generator, stream, lambda a, b: None]
BLOCKING = [blocking, bridging, print, lambda event: None]
BLOCKING += [functools.partial(blocking), traced(blocking), unmarked(blocking)]
ASYNC_TABLE = {name: TABLE[name] for name in ("publish", "end", "erase", "cancel_scheduled", "request")} | {
    "AsyncClient": TABLE["Client"] | {"token": (..., [b"abc", "Bearer abc", *NOT_CALLBACKS])},
    "subscribe": TABLE["subscribe"] | {"on_gap": (..., ["error", *NOT_CALLBACKS, lambda: None])},
    "consume": TABLE["consume"] | {"handler": (coroutine, [None, *NOT_CALLBACKS, *BLOCKING])},
    "write_stream": {
        "topic": ("a", [*NOT_TOPICS, "a.*"]),
        "chunks": (stream(), [None, "a", ["a"], stream]),
        "restart": (..., ["false", 2]),
    },
    "read_stream": {"topic": ("a", [*NOT_TOPICS, "a.*"]), "silence": (..., [None, "30s", *NOT_SECONDS])},
}


class Arguments(AsyncCase):
    async def test_every_parameter_refuses_what_it_would_misread(self):
        node = self.node(problem(400, "sent"), other=[problem(400, "sent")])
        client = self.client(node.url)
        methods = {name for name in vars(pushd.AsyncClient) if not name.startswith("_")} - {"aclose"}
        self.assertEqual(methods | {"AsyncClient"}, set(ASYNC_TABLE))
        for name, parameters in ASYNC_TABLE.items():
            function = getattr(client, name, None) or getattr(pushd, name)
            self.assertEqual(list(inspect.signature(function).parameters), list(parameters), name)
            valid = {parameter: value for parameter, (value, _) in parameters.items() if value is not ...}
            for parameter, (_, invalid) in parameters.items():
                for value in invalid:
                    with self.subTest(f"{name}({parameter}={value!r:.60})"), self.assertRaises(pushd.InvalidArgument):
                        await function(**valid | {parameter: value})
        self.assertEqual(node.seen, [])


class Handlers(AsyncCase):
    def consume(self, handler, **lease):
        node = self.node(pull=[leased(1, **lease), HANG], ack=[DONE], nack=[DONE], extend=[DONE])
        return node, self.start(self.client(node.url).consume("c", handler))

    async def acknowledged(self, handler):
        node, worker = self.consume(handler)
        await until(lambda: worker.done() or node.bodies("ack"))
        self.assertFalse(worker.done(), worker)

    async def test_a_blocking_handler_is_refused(self):
        for handler in BLOCKING:
            node, worker = self.consume(handler)
            await self.assert_raises("bad_request", worker, "handler must be async, or it would block")
            self.assertEqual(node.seen, [])

    async def test_a_handler_that_only_seems_async_stops_the_worker_at_its_first_event(self):
        def dropping(*args):
            coroutine(*args).close()

        for handler in dropping, lambda event: blocking(event):
            node, worker = self.consume(handler)
            await self.assert_raises("bad_request", worker, "handler must be async")
            self.assertEqual((len(node.bodies("nack")), node.bodies("ack")), (1, []))

    async def test_every_kind_of_async_handler_runs(self):
        wrapped = [functools.partial(coroutine), traced(coroutine), decorated(coroutine), AsyncCallable()]
        for handler in coroutine, *wrapped, lambda event: coroutine(event), lambda _: asyncio.to_thread(int):
            with self.subTest(handler):
                await self.acknowledged(handler)

    async def test_a_decorator_needs_no_functools_wraps(self):
        await self.acknowledged(unmarked(coroutine))

    async def test_a_handler_and_a_token_function_may_be_mocks(self):
        for handler in mock.AsyncMock(), mock.create_autospec(coroutine):
            await self.acknowledged(handler)
        await self.client(self.node(PUBLISHED).url, mock.AsyncMock(return_value="t")).publish("a", "")

    async def test_work_that_a_handler_does_not_await_is_not_acknowledged(self):
        for work in coroutine, generator, Future, asyncio.Future:

            async def handler(_event, work=work):
                return work()

            node, _ = self.consume(handler)
            self.assertIn('"await" is missing', (await self.arrival(node, "nack")).json["error"])

    async def test_a_handler_that_blocks_the_loop_beyond_its_lease_is_reported(self):
        async def handler(_event):
            time.sleep(1.1)

        with self.assertLogs("pushd", "WARNING") as logs:
            await self.arrival(self.consume(handler, lease_ms=1000)[0], "ack")
        self.assertIn("the event loop was blocked", logs.output[0])
        with self.assertNoLogs("pushd", "WARNING"):
            await self.arrival(self.consume(handler)[0], "ack")

    async def test_a_handler_cannot_wait_for_itself(self):
        node, _ = self.consume(lambda _: self.clients[0].aclose())
        self.assertIn("aclose waits for handlers", (await self.arrival(node, "nack")).json["error"])

    async def test_the_blocking_client_recommends_this_one(self):
        self.assertRaisesRegex(
            pushd.InvalidArgument, "AsyncClient", pushd.Client(self.dead_url()).consume, "c", forever
        )


class MissingAwait(AsyncCase):
    async def test_a_subscription_that_was_not_awaited(self):
        client = self.client(self.node(page("P", 1, ended=True)).url)

        async def iterate(subscription):
            return [event.offset async for event in subscription]

        async def enter(subscription):
            async with subscription:
                return await iterate(subscription)

        for use in iterate, enter:
            await self.assert_raises("bad_request", use(client.subscribe("a")), '"await" is missing')
            self.assertEqual(await use(await client.subscribe("a")), [1])
            self.assertEqual(await use(await asyncio.create_task(client.subscribe("a"))), [1])

    async def test_an_argument_that_was_not_awaited(self):
        client = self.client(self.node(PUBLISHED, end=[PUBLISHED]).url)
        for code, call in [
            ("bad_json", lambda value: client.publish("a", {"answer": value})),
            ("bad_request", lambda value: client.publish(value, "")),
            ("bad_request", lambda value: client.write_stream("a", value)),
        ]:
            forgotten = coroutine()
            await self.assert_raises(code, call(forgotten), '"await" is missing')
            forgotten.close()
        self.assertEqual((await client.publish("a", {"answer": await coroutine()})).offset, 1)

    async def test_a_callback_that_returns_its_work(self):
        async def forgetful(_gap=None):
            return coroutine()

        gap = {"topic": "a", "epoch": 1, "from": 1, "to": 2, "reason": "expired"}
        url = self.node(page("P", 3, gaps=[gap])).url
        await self.assert_raises("bad_request", self.client(url, forgetful).subscribe("a"), '"await" is missing')
        subscription = await self.client(url).subscribe("a", on_gap=forgetful)
        await self.assert_raises("bad_request", anext(subscription), '"await" is missing')
        subscription = await self.client(url, lambda: asyncio.sleep(0, "t")).subscribe("a", on_gap=coroutine)
        self.assertEqual((await anext(subscription)).offset, 3)

    async def test_a_statement_without_async(self):
        client = self.client(self.node(page("P")).url)
        with self.assertRaisesRegex(pushd.InvalidArgument, '"async with"'), client:
            pass
        for iterable in await client.subscribe("a"), client.read_stream("a"):
            self.assertRaisesRegex(pushd.InvalidArgument, '"async for"', list, iterable)


class Loops(AsyncCase):
    async def test_a_second_loop_is_refused_and_the_first_continues(self):
        node = self.node(page("C"), page("P", 1), PUBLISHED)
        client = self.client(node.url)
        subscription = await client.subscribe("a")

        async def misuse():
            for call in [
                client.publish("a", ""),
                client.subscribe("a"),
                client.consume("c", forever),
                client.write_stream("a", Source()),
                anext(client.read_stream("a")),
                anext(subscription),
                client.aclose(),
            ]:
                await self.assert_raises("bad_request", call, "another event loop")

        await asyncio.to_thread(asyncio.run, misuse())
        self.assertEqual(len(node.seen), 1)
        self.assertEqual(((await anext(subscription)).offset, (await client.publish("a", "")).offset), (1, 1))

    async def test_a_closed_client_says_so(self):
        node = self.node(HANG)
        async with self.client(node.url) as client:
            interrupted = self.start(client.publish("a", ""))
            await until(lambda: node.seen)
        self.assertTrue((await self.assert_raises("closed", interrupted)).temporary)  # it may be stored
        for call in client.publish("a", ""), client.consume("c", forever), client.write_stream("a", Source()):
            self.assertFalse((await self.assert_raises("closed", call)).temporary)


class WithoutALoop(Case):
    def test_a_client_may_be_created_before_its_loop(self):
        async def publish(client):
            async with client:
                return (await client.publish("a", "")).offset

        url = self.node(PUBLISHED).url
        first, second = pushd.AsyncClient(url), pushd.AsyncClient(url)
        self.assertEqual([asyncio.run(publish(client)) for client in (first, second)], [1, 1])
        self.assertRaisesRegex(pushd.InvalidArgument, "another event loop", asyncio.run, publish(first))


class WithoutTheExtra(unittest.TestCase):
    def test_only_creating_an_async_client_fails(self):
        program = "from pushd import *; Client('http://a'); print('imported'); AsyncClient('http://a')"
        result = subprocess.run([sys.executable, "-S", "-c", program], capture_output=True, text=True)
        self.assertEqual(result.stdout, "imported\n")
        self.assertIn("pushd[asyncio]", result.stderr.splitlines()[-1])
