"""A scripted node, and what tests need around it."""

import asyncio
import json
import logging
import os
import queue
import socket
import threading
import time
import unittest
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock
from urllib.parse import parse_qs, urlsplit

import pushd

PATIENCE = 30  # seconds; only a failing test waits so long
TIME = "2026-01-01T00:00:00Z"
PUBLISHED = 201, {"topic": "a", "offset": 1, "epoch": 1, "id": "x", "time": TIME, "cursor": "C", "duplicate": False}
HANG, DROP = "hang", "drop"  # instead of a response

logging.getLogger("pushd").addHandler(logging.NullHandler())

if os.environ.get("TEST_LOOP") == "uvloop":
    import uvloop

    asyncio.set_event_loop_policy(uvloop.EventLoopPolicy())


def problem(status, code, **more):
    return status, {"status": status, "code": code, "detail": "details", **more}


def envelope(offset, **more):
    return {"topic": "a", "offset": offset, "epoch": 1, "id": f"e{offset}", "time": TIME, "data": offset, **more}


def page(cursor, *offsets, **more):
    return 200, {"events": [envelope(n, cursor=f"C{n}") for n in offsets], "cursor": cursor, **more}


def background(function, *args, **kwargs):
    future = Future()

    def run():
        try:
            future.set_result(function(*args, **kwargs))
        except BaseException as error:  # noqa: BLE001 - result() raises it
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


@dataclass
class Seen:
    target: str
    headers: object
    body: bytes
    port: int  # the client's

    @property
    def query(self):
        return parse_qs(urlsplit(self.target).query)

    @property
    def action(self):
        return urlsplit(self.target).path.rpartition("/")[2]

    @property
    def json(self):
        return json.loads(self.body)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        seen = Seen(self.path, self.headers, body, self.client_address[1])
        response = self.server.node.respond(seen)
        if response in (HANG, DROP):
            self.close_connection = True
            if response == HANG:
                with suppress(OSError):
                    self.rfile.read(1)  # until the client leaves
            return
        status, body, *headers = response
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **(headers[0] if headers else {})}.items():
            self.send_header(name, value)
        self.end_headers()
        if not self.server.node.seconds_per_byte:
            self.wfile.write(body)
            return
        for byte in body:
            self.wfile.write(bytes([byte]))
            time.sleep(self.server.node.seconds_per_byte)

    do_GET = do_DELETE = do_CONNECT = do_POST

    def log_message(self, *_):
        pass


class FakeNode:
    """Responds with a script per last path segment. The last entry repeats, and a function is called."""

    def __init__(self, scripts):
        self.scripts = {action: list(script) for action, script in scripts.items()}
        self.seen = []
        self.seconds_per_byte = 0.0
        self.arrivals = {action: queue.Queue() for action in scripts}
        self.lock = threading.Lock()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.node = self
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        background(self.server.serve_forever, 0.02)

    def respond(self, seen):
        action = seen.action if seen.action in self.scripts else "other"
        with self.lock:
            script = self.scripts[action]
            response = script.pop(0) if len(script) > 1 else script[0]
            self.seen.append(seen)
        self.arrivals[action].put(seen)
        return response(seen) if callable(response) else response

    def next(self, action):
        return self.arrivals[action].get(timeout=PATIENCE)

    def bodies(self, action):
        return [seen.json for seen in self.seen if seen.action == action]

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class Case(unittest.TestCase):
    def setUp(self):
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", PATIENCE)  # a busy machine must not cause a retry

    def node(self, *events, **scripts):
        node = FakeNode({"events": events, **scripts})
        self.addCleanup(node.close)
        return node

    def dead_url(self):
        reserved = socket.socket()  # bound but not listening, so that it refuses connections
        reserved.bind(("127.0.0.1", 0))
        self.addCleanup(reserved.close)
        return f"http://127.0.0.1:{reserved.getsockname()[1]}"

    def fill_backlog(self, listener: socket.socket) -> int:
        """Makes a listener drop new connections silently, as a removed machine does. Returns its port."""
        listener.listen(0)
        self.addCleanup(listener.close)
        waiting = socket.create_connection(listener.getsockname(), PATIENCE)
        self.addCleanup(waiting.close)
        return listener.getsockname()[1]

    def patch(self, target, value):
        patcher = mock.patch(target, value)
        patcher.start()
        self.addCleanup(patcher.stop)

    def record_pauses(self):
        """Skips the client's pauses, and returns the list of their lengths."""
        pauses = []
        self.patch("pushd._http.Cancel.wait", lambda cancel, seconds: pauses.append(seconds) or cancel.is_set())
        return pauses

    def assert_fails(self, code, function, *args, **kwargs):
        with self.assertRaises(pushd.Error) as caught:
            function(*args, **kwargs)
        self.assertEqual(caught.exception.code, code, caught.exception)
        return caught.exception
