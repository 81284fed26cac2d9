"""Input is understood or refused."""

import enum
import functools
import inspect
import math
import pickle
import ssl
import threading
import uuid
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path

import pushd
from fake import PUBLISHED, Case, page, problem

SECRET = "0123456789abcdef" * 2
NAIVE = datetime.fromisoformat("2026-01-01T00:00")


async def coroutine(event=None):
    pass


def generator(event=None):
    yield


class AsyncCallable:
    async def __call__(self, event=None):
        pass


NOT_FUNCTIONS = [5, coroutine, functools.partial(coroutine), generator, AsyncCallable(), lambda a, b: None]
NOT_TOPICS = [None, 5, b"a", "", "a b", "a,b", "..", "a/../b", "a?x=1", "a\n", "é", "a" * 256]
NOT_LABELS = ["", True, 1.5, b"a", ["a"], "\ud800"]
NOT_SECONDS = [0, -1, math.nan, True, timedelta(0), [1]]
NOT_URLS = [None, "", [], [None], 7340, "push.example.com", "push.example.com:7340", "ftp://a", "http://", "http://a:0"]
NOT_URLS += [
    "http://a:port",
    "http://a/b c",
    "http://a/\r\nb",
    "http://a..b",
    "http://a?x",
    "http://a#x",
    "http://[::1",
]
CIRCULAR = []
CIRCULAR.append(CIRCULAR)

# For each entry point, each parameter's valid value (or ... for its default) and its invalid values.
TABLE = {
    "Client": {
        "url": ("https://127.0.0.1:1", NOT_URLS),
        "token": (..., [b"abc", "a\r\nX-Admin: 1", "Bearer abc", "é", *NOT_FUNCTIONS]),
        "max_wait": (..., [None, "30s", *NOT_SECONDS]),
        "ssl_context": (..., ["ca.crt", False]),
    },
    "publish": {
        "topic": ("a", [*NOT_TOPICS, "a.*", ["a"]]),
        "data": ("", [math.nan, {"a": [math.inf]}, {1, 2}, print, {"a": b""}, "\ud800", CIRCULAR, b"x" * 2_000_001]),
        "type": (..., NOT_LABELS),
        "id": (..., NOT_LABELS),
        "headers": (..., ["a: b", [("a", "b")], {1: "a"}, {"a": ["b"]}, {"a": b"b"}, {"a": True}]),
        "delay": (..., [-1, timedelta(seconds=-1), math.nan, math.inf, True, False, "", "10m", 1_800_000_000, NAIVE]),
        "publish_at": (..., [NAIVE, NAIVE.date(), 0, 1_800_000_000, False, "", "2030-01-01", timedelta(hours=1)]),
        "schedule_key": (..., ["without a time", *NOT_LABELS]),
    },
    "end": {"topic": ("a", [*NOT_TOPICS, "a.*"]), "data": (..., [math.nan, {1, 2}, b"x" * 2_000_001])},
    "erase": {"events": ({"topic": "a", "epoch": 1, "offset": 1}, [None, "a", 1, [], {"topic": "a"}])},
    "cancel_scheduled": {"topic": ("a", [*NOT_TOPICS, "a.*", "."]), "key": ("k", [None, *NOT_LABELS])},
    "subscribe": {
        "topics": ("a", [*NOT_TOPICS, [], ["a", None], [["a"]], {"a": "cursor"}, "a.**.b"]),
        "after": (..., ["", 0, 41, True, -1.5, NAIVE, b"cursor", timedelta(minutes=10)]),
        "types": (..., [5, b"a", ["a", None], {"a": "b"}]),
        "on_gap": (..., ["error", *NOT_FUNCTIONS, lambda: None]),
    },
    "consume": {
        "name": ("a", [None, 5, "", "a/b", "a.b", "a\n", "a" * 65]),
        "handler": (print, [None, *NOT_FUNCTIONS, lambda: None]),
        "concurrency": (..., [0, -1, 1.5, "4", True, 1001]),
        "timeout": (..., ["30", *NOT_SECONDS]),
        "stop": (..., [True, False, threading.Event, lambda: True]),
    },
    "request": {
        "path": ("/v1/cluster", [None, "", "GET", "v1/cluster", "http://a/v1", "/a b", "/a\r\nb", "/é", "/a#b"]),
        "method": ("POST", [None, "", "/v1/cluster", "CONNECT"]),
        "body": (..., [math.nan, {1, 2}, CIRCULAR]),
        "headers": (..., ["a: b", {"a b": "c"}, {"a": "b\r\nc: d"}, {"a": "é"}, {"a": None}, {"authorization": "a"}]),
        "timeout": (..., ["30", *NOT_SECONDS]),
    },
    "create_token": {
        "secret": (SECRET, [None, 5, "", "short", Path("auth.key")]),
        "sub": ("ann", [None, *NOT_LABELS]),
        "cap": (["a=sub"], [None, "a=sub", ["a"], ["a="], [None], ["a=read"], {"a": None}, {"a": "sub"}, {1: []}]),
        "ttl": (..., ["", "soon", "1h30", "-5", 1_800_000_000, math.inf, NAIVE, *NOT_SECONDS]),
        "info": (..., [math.nan, {1, 2}]),
        "rate": (..., [0, -1, "5", True, math.inf, math.nan]),
        "jti": (..., NOT_LABELS),
        "iss": (..., [5, ["a"]]),
        "aud": (..., [5, [5]]),
    },
    "escape_segment": {"text": ("a", [None, True, 1.5, b"a", ["a"], "\ud800"])},
    "verify_webhook": {
        "secret": ("whsec_" + SECRET, [None, "", "whsec_", "whsec_c2hvcnQ=", "whpk_" + SECRET, "whsk_" + SECRET]),
        "headers": ({}, [None, "webhook-id: a", [("webhook-id", "a")]]),
        "body": (b"", [None, {"parsed": True}, ["a"]]),
    },
    "Retry": {"delay": (1, [None, "10m", math.nan, True, 1_800_000_000]), "reason": (..., [])},
}


class Arguments(Case):
    def test_every_parameter_refuses_what_it_would_misread(self):
        node = self.node(problem(400, "sent"), other=[problem(400, "sent")])
        client = pushd.Client(node.url)
        for name, parameters in TABLE.items():
            function = getattr(client, name, None) or getattr(pushd, name)
            self.assertEqual(list(inspect.signature(function).parameters), list(parameters), name)
            valid = {parameter: value for parameter, (value, _) in parameters.items() if value is not ...}
            for parameter, (_, invalid) in parameters.items():
                for value in invalid:
                    with self.subTest(f"{name}({parameter}={value!r:.60})"), self.assertRaises(pushd.InvalidArgument):
                        function(**valid | {parameter: value})
        self.assertEqual(node.seen, [])

    def test_the_table_has_every_entry_point(self):
        functions = {name for name in pushd.__all__ if inspect.isfunction(getattr(pushd, name))}
        methods = {name for name in vars(pushd.Client) if not name.startswith("_")} - {"close"}
        self.assertEqual(functions | methods | {"Client", "Retry"}, set(TABLE))

    def test_a_ca_for_plain_http_is_refused(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.assert_fails("bad_request", pushd.Client, "http://127.0.0.1:1", ssl_context=context)

    def test_errors_quote_no_credential(self):
        for url, token in ("http://ann:hunter2@a", None), ("http://a?token=hunter2", None), ("http://a", "x hunter2"):
            with self.assertRaises(pushd.InvalidArgument) as caught:
                pushd.Client(url, token)
            self.assertNotIn("hunter2", str(caught.exception))

    def test_errors_survive_pickling(self):
        for error in pushd.Error("a", "b", 429, 2), pushd.InvalidArgument("b", "bad_topic"), pushd.Retry(3, "busy"):
            copy = pickle.loads(pickle.dumps(error))
            self.assertEqual((type(copy), vars(copy), str(copy)), (type(error), vars(error), str(error)))

    def test_urls(self):
        node = self.node(PUBLISHED)
        address = node.url.removeprefix("http://")
        for url in address, f" HTTP://{address}/\n", f"ws://{address}", f"{self.dead_url()}, {node.url}", (node.url,):
            with self.subTest(url):
                pushd.Client(url).publish("a", "")
                self.assertRegex(node.next("events").target, r"^/v1/topics/a/events\?")
        pushd.Client(node.url + "/push/").publish("a", "")
        self.assertRegex(node.next("events").target, r"^/push/v1/topics/a/events\?")

    def test_payloads(self):
        node = self.node(PUBLISHED)
        for data, body, content_type in [
            (b"\xff", b"\xff", "application/octet-stream"),
            (memoryview(b"a"), b"a", "application/octet-stream"),
            ("é", "é".encode(), "text/plain"),
            ({"é": [1]}, '{"é":[1]}'.encode(), "application/json"),
            (None, b"null", "application/json"),
        ]:
            pushd.Client(node.url).publish("a", data)
            seen = node.next("events")
            self.assertEqual((seen.body, seen.headers["Content-Type"]), (body, content_type))

    def test_the_values_of_a_database_row(self):
        node = self.node(PUBLISHED)
        for value, want in [
            (NAIVE, "2026-01-01T00:00:00"),
            (NAIVE.replace(tzinfo=timezone.utc), "2026-01-01T00:00:00+00:00"),
            (NAIVE.date(), "2026-01-01"),
            (NAIVE.time(), "00:00:00"),
            (timedelta(days=1, seconds=90), "P1DT90S"),
            (timedelta(seconds=-0.5), "-P0DT0.500000S"),
            (Decimal("19.90"), "19.90"),
            (uuid.UUID(int=0), "00000000-0000-0000-0000-000000000000"),
            (enum.Enum("State", {"PAID": 2}).PAID, 2),
        ]:
            pushd.Client(node.url).publish("a", {"row": [value]})
            self.assertEqual(node.next("events").json, {"row": [want]})

    def test_an_enum_stands_for_its_value(self):
        names = enum.Enum("Names", {"ORDERS": "orders"}, type=str)
        node = self.node(PUBLISHED)
        pushd.Client(node.url).publish(names.ORDERS, "", type=names.ORDERS, id=uuid.UUID(int=0))
        self.assertEqual(node.seen[0].target, f"/v1/topics/orders/events?id={uuid.UUID(int=0)}&type=orders")

    def test_attributes_stay_text(self):
        node, text = self.node(PUBLISHED), "会議 +&=\r\nX-Injected: 1"
        pushd.Client(node.url, " abc\n").publish("a", "", id=text, type=text, headers={text: text, "n": 0, "no": None})
        seen = node.seen[0]
        self.assertEqual(seen.query, {"id": [text], "type": [text], f"header.{text}": [text], "header.n": ["0"]})
        self.assertEqual((seen.headers["X-Injected"], seen.headers["Authorization"]), (None, "Bearer abc"))

    def test_start_positions(self):
        node = self.node(page("C"))
        noon = datetime(2026, 1, 1, 12, tzinfo=timezone(timedelta(hours=1)))
        for after, want in (None, "latest"), (-10, "-10"), ("@10m", "@10m"), (noon, "@2026-01-01T12:00:00+01:00"):
            pushd.Client(node.url).subscribe("chat.**", after=after)
            query = node.next("events").query
            self.assertEqual((query["topic"], query["after"]), (["chat.**"], [want]))
