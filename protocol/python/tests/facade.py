"""An AsyncClient behind the interface of Client, so that the same tests run on both.

As a program, it runs the script in its argument with that in place of pushd.Client.
"""

import asyncio
import runpy
import sys
import threading

import pushd
from fake import background

loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
clients = []


def run(coroutine):
    return asyncio.run_coroutine_threadsafe(coroutine, loop).result()


def awaitable(function):
    """Runs a test's callback in a thread, because it may block."""

    async def call(*args):
        def outcome():
            try:
                return function(*args), None
            except BaseException as error:  # noqa: BLE001 - a Future cannot carry every exception
                return None, error

        result, error = await asyncio.shield(asyncio.wrap_future(background(outcome)))
        if error:
            raise error
        return result

    return call if callable(function) else function


def close_all():
    while clients:
        run(clients.pop().aclose())


class Client:
    def __init__(self, url, token=None, **options):
        self.client = pushd.AsyncClient(url, awaitable(token), **options)
        clients.append(self.client)

    def __getattr__(self, name):
        return lambda *args, **kwargs: run(getattr(self.client, name)(*args, **kwargs))

    def subscribe(self, topics, **options):
        return Subscription(run(self.client.subscribe(topics, **options)))

    def consume(self, name, handler, **options):
        return run(self.client.consume(name, awaitable(handler), **options))


class Subscription:
    def __init__(self, subscription):
        self.subscription = subscription

    @property
    def cursor(self):
        return self.subscription.cursor

    def close(self):
        run(self.subscription.aclose())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def __iter__(self):
        return self

    def __next__(self):
        try:
            return run(anext(self.subscription))
        except StopAsyncIteration:
            raise StopIteration from None


if __name__ == "__main__":
    pushd.Client = Client
    del sys.argv[0]
    try:
        runpy.run_path(sys.argv[0], run_name="__main__")
    finally:
        close_all()
