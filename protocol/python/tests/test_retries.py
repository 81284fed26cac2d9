"""Failover, backoff, tokens and connections, as a publisher sees them."""

import os
import threading
import time
from email.utils import formatdate
from unittest import mock

import pushd
from fake import DROP, HANG, PATIENCE, PUBLISHED, Case, background, problem


def tokens(node):
    return [seen.headers["Authorization"] for seen in node.seen]


class Retries(Case):
    def test_temporary_failures_are_retried_elsewhere_with_one_id(self):
        self.record_pauses()
        failures = [DROP, (502, b"<html>"), (200, b"<html>"), (200, b"{}"), (200, b"[]"), (408, b""), (425, b"")]
        failures += [problem(500, "internal"), problem(503, "no_leader"), problem(429, "too_many_requests")]
        failures += [problem(503, "a_future_code"), (503, {"code": 7})]
        for failure in failures:
            with self.subTest(failure):
                bad, good = self.node(failure), self.node(PUBLISHED)
                client = pushd.Client([self.dead_url(), bad.url, good.url])
                client.publish("a", "")
                client.publish("a", "")
                ids = [seen.query["id"][0] for seen in bad.seen + good.seen]
                self.assertEqual([ids.index(one) for one in ids], [0, 0, 2])

    def test_a_full_topic_is_retried_on_the_same_node(self):
        self.record_pauses()
        full = problem(429, "backlog_full", retry_after_ms=1000)
        node, other = self.node(full, full, PUBLISHED), self.node(PUBLISHED)
        self.assertEqual(pushd.Client([node.url, other.url]).publish("a", "").offset, 1)
        self.assertEqual((len({(seen.port, seen.query["id"][0]) for seen in node.seen}), other.seen), (1, []))

    def test_a_lack_of_memory_is_retried_on_the_same_node(self):
        self.record_pauses()
        full = problem(503, "memory_full", retry_after_ms=1000)
        node, other = self.node(full, full, PUBLISHED), self.node(PUBLISHED)
        self.assertEqual(pushd.Client([node.url, other.url]).publish("a", "").offset, 1)
        self.assertEqual((len(node.seen), other.seen), (3, []))

    def test_a_silent_node_is_left(self):
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 0.1)
        client = pushd.Client([self.node(HANG).url, self.node(PUBLISHED).url])
        self.assertEqual(client.publish("a", "").offset, 1)

    def test_a_permanent_error_is_not_retried(self):
        for response, code in (problem(409, "topic_ended"), "topic_ended"), ((413, b"<html>"), "http_413"):
            node = self.node(response)
            error = self.assert_fails(code, pushd.Client([node.url, node.url]).publish, "a", "")
            self.assertEqual((error.status, error.temporary, len(node.seen)), (response[0], False, 1))

    def test_a_redirect_is_reported_and_not_followed(self):
        elsewhere = self.node(PUBLISHED)
        node = self.node((307, b"", {"Location": elsewhere.url + "/events"}))
        error = self.assert_fails("http_307", pushd.Client(node.url, "token").publish, "a", "")
        self.assertIn(elsewhere.url, error.detail)
        self.assertEqual(elsewhere.seen, [])

    def test_retries_end_after_max_wait(self):
        error = self.assert_fails("unreachable", pushd.Client(self.dead_url(), max_wait=0.1).publish, "a", "")
        self.assertTrue(error.temporary)

    def test_a_later_refusal_does_not_hide_that_the_event_may_be_stored(self):
        self.record_pauses()
        too_long = problem(429, "too_many_requests", retry_after_ms=200_000)
        for first, code in (problem(503, "outcome_unknown"), "outcome_unknown"), (DROP, "unreachable"):
            urls = [self.node(first).url, self.dead_url(), self.node(too_long).url]
            self.assert_fails(code, pushd.Client(urls).publish, "a", "")
        error = self.assert_fails("too_many_requests", pushd.Client(urls[1:]).publish, "a", "")
        self.assertEqual((error.temporary, error.retry_after), (True, 200))

    def test_retry_after(self):
        pauses = self.record_pauses()
        for response, least, most in [
            (problem(429, "backlog_full", retry_after_ms=7000), 7, 7.1),
            ((*problem(429, "too_many_requests"), {"Retry-After": "9"}), 9, 9.1),
            ((429, b"", {"Retry-After": "9" * 400}), 300, 300.1),
            ((429, b"", {"Retry-After": formatdate(time.time() + 200, usegmt=True)}), 100, 200.1),
            ((429, b"", {"Retry-After": "nan"}), 0, 0.1),
            ((503, b"", {"Retry-After": "9"}), 0, 0.1),  # another node has not been tried yet
            (problem(503, "overloaded", retry_after_ms=60_000), 10, 10.1),
            (problem(503, "no_leader", retry_after_ms=1000), 0.2, 0.3),
        ]:
            with self.subTest(response):
                node = self.node(response, PUBLISHED)
                pushd.Client([node.url, node.url], max_wait=1000).publish("a", "")
                self.assertTrue(least <= pauses[-1] <= most, pauses[-1])

    def test_pauses_double_up_to_a_limit_with_jitter(self):
        pauses = self.record_pauses()
        pushd.Client(self.node(*[(502, b"")] * 12, PUBLISHED).url).publish("a", "")
        for pause, most in zip(pauses, [0.05, 0.1, 0.2, 0.4, 0.8, 1.6] + [2] * 6, strict=True):
            self.assertTrue(most / 2 <= pause <= most, pauses)
        self.assertEqual(len(set(pauses)), len(pauses))


class Tokens(Case):
    def test_a_refused_token_is_replaced_once(self):
        for refusal in problem(401, "token_expired"), problem(403, "forbidden"):
            node, supply = self.node(PUBLISHED, refusal, PUBLISHED, refusal), iter("123")
            client = pushd.Client(node.url, supply.__next__)
            client.publish("a", "")
            client.publish("a", "")
            self.assert_fails(refusal[1]["code"], client.publish, "a", "")
            self.assertEqual(tokens(node), [f"Bearer {n}" for n in "11223"])

    def test_a_fixed_token_is_sent_once(self):
        node = self.node(problem(401, "bad_token"))
        self.assert_fails("bad_token", pushd.Client(node.url, "1").publish, "a", "")
        self.assertEqual(tokens(node), ["Bearer 1"])

    def test_a_failing_token_function_is_retried(self):
        node, get = self.node(PUBLISHED), mock.Mock(side_effect=[OSError("down"), "1"])
        pushd.Client(node.url, get).publish("a", "")
        self.assertEqual(tokens(node), ["Bearer 1"])

    def test_a_token_function_must_return_a_token(self):
        async def later():
            return "1"

        for get in lambda: None, lambda: b"1", lambda: "1\r\nA: b", lambda: later():
            self.assertRaises(pushd.InvalidArgument, pushd.Client(self.dead_url(), get).publish, "a", "")

    def test_a_web_page_is_a_temporary_failure_of_the_token_function(self):
        for page in "<!DOCTYPE html>\n<form></form>", "<p>Login</p>":
            node = self.node(PUBLISHED)
            pushd.Client(node.url, iter([page, "1"]).__next__).publish("a", "")
            self.assertEqual(tokens(node), ["Bearer 1"])
            error = self.assert_fails("no_token", pushd.Client(node.url, page.__str__, max_wait=0.01).publish, "a", "")
            self.assertEqual((error.temporary, "web page" in error.detail), (True, True))

    def test_a_call_that_hangs_stops_no_other_thread_and_replaces_no_newer_token(self):
        self.patch("pushd._cluster.TOKEN_TIMEOUT", 0.1)
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 1)
        called, released = threading.Event(), threading.Event()

        def get():
            if called.is_set():
                return "newer"
            called.set()
            released.wait(PATIENCE)
            return "late"

        node = self.node(PUBLISHED)
        client = pushd.Client(node.url, get)
        stuck = background(client.publish, "a", "")
        called.wait(PATIENCE)
        client.publish("a", "")
        released.set()
        stuck.result(PATIENCE)
        self.assertEqual(tokens(node), ["Bearer newer"] * 2)

    def test_a_worker_abandons_a_call_that_hangs(self):
        self.patch("pushd._cluster.TOKEN_TIMEOUT", 0.1)
        released, stop = threading.Event(), threading.Event()
        self.addCleanup(released.set)
        calls = [lambda: released.wait() and "late"]
        node = self.node(pull=[HANG])
        client = pushd.Client(node.url, lambda: calls.pop()() if calls else "newer")
        working = background(client.consume, "jobs", print, stop=stop)
        self.assertEqual(node.next("pull").headers["Authorization"], "Bearer newer")
        stop.set()
        working.result(PATIENCE)

    def test_a_late_token_is_used(self):
        self.patch("pushd._cluster.TOKEN_TIMEOUT", 0.01)
        node = self.node(PUBLISHED)
        pushd.Client(node.url, lambda: time.sleep(0.05) or "late").publish("a", "")
        self.assertEqual(tokens(node), ["Bearer late"])

    def test_threads_share_one_renewal(self):
        together, supply = threading.Barrier(4, timeout=PATIENCE), iter("12")
        get = mock.Mock(side_effect=lambda: time.sleep(0.1) or next(supply))  # slow, so that the others arrive

        def respond(seen):
            if seen.headers["Authorization"] == "Bearer 2":
                return PUBLISHED
            together.wait()
            return problem(401, "token_expired")

        client = pushd.Client(self.node(respond).url, get)
        for publish in [background(client.publish, "a", "") for _ in range(4)]:
            publish.result(PATIENCE)
        self.assertEqual(get.call_count, 2)


class Connections(Case):
    def test_a_connection_is_reused_and_replaced_without_a_failover(self):
        node, other = self.node(PUBLISHED, PUBLISHED, DROP, PUBLISHED), self.node(PUBLISHED)
        client = pushd.Client([node.url, other.url])
        for _ in range(3):
            client.publish("a", "")
        self.assertEqual([seen.port == node.seen[0].port for seen in node.seen], [True, True, True, False])
        self.assertEqual(other.seen, [])

    def test_a_child_process_opens_its_own_connection(self):
        node = self.node(PUBLISHED)
        client = pushd.Client(node.url)
        client.publish("a", "")
        with mock.patch("os.getpid", return_value=os.getpid() + 1):
            client.publish("a", "")
        self.assertNotEqual(node.seen[0].port, node.seen[1].port)

    def test_the_environment_selects_a_proxy(self):
        proxy, node = self.node(PUBLISHED, other=[(403, b"")]), self.node(PUBLISHED)
        url = proxy.url.replace("//", "//ann:p%40ss@")
        with mock.patch.dict(os.environ, {"http_proxy": url, "https_proxy": url}, clear=True):
            pushd.Client(node.url).publish("a", "")  # loopback is exempt
            pushd.Client("http://push.invalid").publish("a", "", id=1)
            self.assert_fails("unreachable", pushd.Client("https://push.invalid", "1", max_wait=0.01).publish, "a", "")
        plain, tunnel = proxy.next("events"), proxy.next("other")
        self.assertEqual(
            [plain.target, tunnel.target], ["http://push.invalid/v1/topics/a/events?id=1", "push.invalid:443"]
        )
        self.assertEqual({seen.headers["Proxy-Authorization"] for seen in proxy.seen}, {"Basic YW5uOnBAc3M="})
        self.assertEqual((len(node.seen), tokens(proxy)), (1, [None, None]))
