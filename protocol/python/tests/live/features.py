"""The client against real nodes. A Go test starts them, and sets PUSHD_SERVER and KEY_FILE."""

import base64
import logging
import os
import queue
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import islice
from pathlib import Path

import pushd

URLS = os.environ["PUSHD_SERVER"].split(",")
SECRET = Path(os.environ["KEY_FILE"]).read_bytes()
ADMIN = pushd.create_token(SECRET, sub="admin", cap=["**=*", "$**=*"])
PATIENCE = 30

logging.getLogger("pushd").addHandler(logging.NullHandler())


def connect(*cap, sub="ann", **options):
    return pushd.Client(URLS, lambda: pushd.create_token(SECRET, sub=sub, cap=cap, **options))


def admin(method, path, body=None):
    return pushd.Client(URLS, ADMIN).request(path, method=method, body=body)


class Features(unittest.TestCase):
    def test_events_arrive_as_they_were_published(self):
        payloads = [b"\x00\xff", b"utf-8", b"", "", "grüße\r\n", '{"a":1}', {"a": [1, 2**70]}, None, 1.5, "x" * 2**20]
        subscription = connect("kinds.*=sub").subscribe("kinds.*")
        publisher = connect("kinds.a=pub", sub="auth0|é")
        results = [publisher.publish("kinds.a", data, type="会議 +", headers={"Région": "a&b"}) for data in payloads]
        events = list(islice(subscription, len(payloads)))
        self.assertEqual([event.data for event in events], payloads)
        self.assertEqual([(e.offset, e.id, e.time) for e in events], [(r.offset, r.id, r.time) for r in results])
        self.assertEqual(
            (events[0].type, events[0].headers, events[0].sender), ("会議 +", {"région": "a&b"}, "auth0|é")
        )
        for topics, cursor in ("kinds.*", events[0].cursor), ("kinds.a", results[0].cursor):
            self.assertEqual(next(connect("kinds.*=sub,hist").subscribe(topics, after=cursor)).offset, 2)

    def test_an_id_is_stored_once(self):
        client = connect("once=pub")
        results = [client.publish("once", n, id="order 7") for n in range(2)]
        self.assertEqual([(r.offset, r.duplicate) for r in results], [(1, False), (1, True)])

    def test_scheduled_events_are_published_unless_replaced_or_canceled(self):
        client, key = connect("later=pub,sub,sched"), "é &+/#"
        subscription = client.subscribe("later")
        first = client.publish("later", "replaced", delay=3600, schedule_key=key)
        second = client.publish("later", "canceled", publish_at=first.due + timedelta(days=1), schedule_key=key)
        self.assertEqual((first.replaced, second.replaced, second.schedule_key), (False, True, key))
        self.assertEqual(second.due - first.due, timedelta(days=1))
        self.assertEqual([client.cancel_scheduled("later", key) for _ in range(2)], [True, False])
        for offset, delay in enumerate([0, 0.2], 1):
            scheduled, event = client.publish("later", delay, delay=delay), next(subscription)
            self.assertEqual((event.offset, event.id, event.data), (offset, scheduled.schedule_key, delay))
            self.assertGreaterEqual(event.time, scheduled.due)

    def test_refusals_have_the_nodes_code(self):
        user = pushd.escape_segment("a=sub $**=admin b")
        client = connect(f"users.{user}=pub")
        client.publish(f"users.{user}", "")
        for code, call in [
            ("forbidden", lambda: client.publish("users.a", "")),
            ("forbidden", lambda: client.subscribe(f"users.{user}")),
            ("forbidden", lambda: client.publish(f"users.{user}", "", delay=1)),
            ("forbidden", lambda: client.cancel_scheduled(f"users.{user}", "k")),
            ("bad_header", lambda: client.publish(f"users.{user}", "", headers={"a": "1\r\nb: 2"})),
            ("payload_too_large", lambda: client.publish(f"users.{user}", bytes(2_000_000))),
            ("bad_cursor", lambda: connect("a=*").subscribe("a", after="41")),
            ("no_such_consumer", lambda: connect("$consumers.none=pull").consume("none", print)),
            ("unauthorized", lambda: pushd.Client(URLS).publish("a", "")),
        ]:
            with self.subTest(code), self.assertRaisesRegex(pushd.Error, f"^{code}: "):
                call()

    def test_a_rate_limit_delays_publishes(self):
        client = connect("rate=pub", sub="hasty", rate=4)
        self.assertEqual([client.publish("rate", n).offset for n in range(6)], [1, 2, 3, 4, 5, 6])

    def test_a_subscription_outlives_a_revoked_token(self):
        client = connect("revoked=*", sub="bob")
        subscription = client.subscribe("revoked")
        admin("POST", "/v1/revocations", {"sub": "bob"})
        client.publish("revoked", "after")
        self.assertEqual(next(subscription).data, "after")

    def test_a_gap_and_the_end_of_a_topic(self):
        client, gaps = connect("short=*"), []
        admin("PUT", "/v1/policies/short", {"max_events": 2})
        first, *_ = [client.publish("short", n) for n in range(4)]
        admin("POST", "/v1/topics/short/end", "bye")
        while admin("GET", "/v1/topics/short")["first_offset"] < 4:
            threading.Event().wait(0.05)
        events = list(client.subscribe("short", after=first.cursor, on_gap=gaps.append))
        self.assertEqual([(gap.first, gap.last, gap.reason) for gap in gaps], [(2, 3, "expired")])
        self.assertEqual([(event.data, event.end) for event in events], [(3, False), ("bye", True)])

    def test_dead_letters_cite_the_handlers_error(self):
        admin("PUT", "/v1/consumers/failing", {"topics": ["failing"], "max_attempts": 2})
        client, stop, attempts = connect("failing=pub", "$consumer.dead.failing=sub"), threading.Event(), []
        dead = client.subscribe("$consumer.dead.failing")

        def handler(event):
            attempts.append((event.data, event.attempt, event.max_attempts))
            if event.data == "invalid":
                raise pushd.DeadLetter("no such card")
            if event.attempt == 1:
                raise pushd.Retry(0)
            if event.data == "declined":
                raise ValueError("card\ndeclined")
            stop.wait()

        with ThreadPoolExecutor() as pool:
            worker = pool.submit(connect("$consumers.failing=pull").consume, "failing", handler, timeout=2, stop=stop)
            worker.add_done_callback(lambda _: dead.close())
            for data in "hangs", "invalid", "declined":
                client.publish("failing", data)
            errors = {event.data: event.headers["pushd-dead-error"] for event in islice(dead, 3)}
            stop.set()
            worker.result()
        want = [("declined", 1, 2), ("declined", 2, 2), ("hangs", 1, 2), ("hangs", 2, 2), ("invalid", 1, 2)]
        self.assertEqual(sorted(attempts), want)
        self.assertEqual(errors["invalid"], "no such card")
        self.assertEqual(errors["declined"], "ValueError: card declined")
        self.assertIn("timed out", errors["hangs"])

    def test_the_signatures_of_a_node_verify(self):
        requests = queue.Queue()

        class Endpoint(BaseHTTPRequestHandler):
            def do_POST(self):
                requests.put((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response_only(204)
                self.end_headers()

        with ThreadingHTTPServer(("127.0.0.1", 0), Endpoint) as server:
            threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
            for prefix, field in ("whsec_", "secret"), ("whsk_", "public_key"):
                spec = {"url": f"http://127.0.0.1:{server.server_port}", "topics": [prefix]}
                spec["secret"] = prefix + base64.b64encode(bytes(range(32))).decode()
                key = (spec | admin("POST", "/v1/webhooks", spec))[field]
                connect("*=pub").publish(prefix, b"\xff\r\n")
                while (request := requests.get(timeout=PATIENCE))[0]["Pushd-Topic"] != prefix:
                    pass
                headers, body = request
                self.assertEqual(pushd.verify_webhook(key, headers, body).id, headers["webhook-id"])
                self.assertRaisesRegex(pushd.Error, "^bad_signature", pushd.verify_webhook, key, headers, body + b" ")
            server.shutdown()


if __name__ == "__main__":
    unittest.main()
