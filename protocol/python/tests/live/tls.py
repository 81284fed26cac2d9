"""AsyncClient over TLS. A Go test starts a node, and sets PUSHD_SERVER and CA_FILE."""

import asyncio
import os
import socket
import ssl
import unittest
from contextlib import suppress
from unittest import mock
from urllib.parse import urlsplit
from uuid import uuid4

from async_case import AsyncCase, loop_sockets, until
from fake import PATIENCE, background

URL, CA_FILE = os.environ["PUSHD_SERVER"], os.environ["CA_FILE"]


def pipe(source, sink):
    with suppress(OSError):
        while data := source.recv(1 << 16):
            sink.sendall(data)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def tunnel(listener):
    """Serves one CONNECT request, always to the node, and returns it."""
    with listener.accept()[0] as client:
        request = client.recv(1 << 16)
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        forward(client)
    return request.decode()


def forward(client: socket.socket) -> None:
    node = urlsplit(URL)
    with socket.create_connection((node.hostname, node.port)) as server:
        responses = background(pipe, server, client)
        pipe(client, server)
        responses.result(PATIENCE)


class TLS(AsyncCase):
    async def use(self, client):
        """Leaves a waiting poll, an interrupted one, an idle connection and one that has just been used."""
        topic = uuid4().hex
        subscription = await client.subscribe(topic)
        await client.publish(topic, "a")
        self.assertEqual((await anext(subscription)).data, "a")
        self.start(anext(subscription))
        async with await client.subscribe(topic) as closed:
            self.start(anext(closed, None))
            await client.publish(topic + ".other", "")
        await asyncio.gather(client.publish(topic + ".other", ""), client.publish(topic + ".other", ""))
        await client.request(f"/v1/topics/{topic}.other/events", method="POST", body="")

    async def test_an_ssl_context_names_the_ca(self):
        await self.use(self.client(URL, ssl_context=ssl.create_default_context(cafile=CA_FILE)))

    async def test_the_environment_names_the_ca(self):
        with mock.patch.dict(os.environ, {"SSL_CERT_FILE": CA_FILE}):
            client = self.client(URL)
        await self.use(client)

    async def test_an_unknown_ca_is_refused(self):
        self.patch("pushd._cluster.FIRST_PAUSE", PATIENCE)
        await self.assert_raises("unreachable", self.client(URL, max_wait=0.01).publish("a", ""), "CERTIFICATE_VERIFY")

    async def test_a_node_that_closes_its_connection_and_vanishes_is_left(self) -> None:
        listener = socket.create_server(("127.0.0.1", 0))
        urls = [f"https://127.0.0.1:{listener.getsockname()[1]}", URL]
        client = self.client(urls, ssl_context=ssl.create_default_context(cafile=CA_FILE))
        publishing = self.start(client.publish(uuid4().hex, ""))
        with (await asyncio.wrap_future(background(listener.accept)))[0] as connection:
            forwarding = background(forward, connection)
            await publishing
            connection.shutdown(socket.SHUT_RDWR)
            await until(lambda: forwarding.done() and not loop_sockets())
        self.fill_backlog(listener)
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 0.5)
        await asyncio.wait_for(client.publish(uuid4().hex, ""), PATIENCE)

    async def test_a_proxy_tunnels_it(self):
        context = ssl.create_default_context(cafile=CA_FILE)
        context.check_hostname = False
        with socket.create_server(("127.0.0.1", 0)) as listener:
            serving = background(tunnel, listener)
            proxy = f"http://ann:p%40ss@127.0.0.1:{listener.getsockname()[1]}"
            with mock.patch.dict(os.environ, {"https_proxy": proxy}, clear=True):
                client = self.client("https://push.internal", ssl_context=context)
            self.assertEqual((await client.publish(uuid4().hex, "")).offset, 1)
            await client.aclose()
            self.assertRegex(serving.result(PATIENCE), r"(?s)^CONNECT push.internal:443 .*: Basic YW5uOnBAc3M=")


if __name__ == "__main__":
    unittest.main()
