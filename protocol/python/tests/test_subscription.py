import json
from decimal import Decimal

import pushd
from fake import DROP, HANG, PATIENCE, Case, background, envelope, page, problem

GAP = {"topic": "a", "epoch": 1, "from": 1, "to": 2, "reason": "expired"}


def offsets(subscription):
    return [event.offset for event in subscription]


class Subscriptions(Case):
    def test_it_has_a_position_before_the_iteration_begins(self):
        node = self.node(page("C0"), page("C1", 1, ended=True))
        subscription = pushd.Client(node.url).subscribe(["a", "b.*"])
        self.assertEqual((subscription.cursor, len(node.seen)), ("C0", 1))
        self.assertEqual(offsets(subscription), [1])
        got = [(seen.query["topic"], seen.query["after"], seen.query["wait"]) for seen in node.seen]
        self.assertEqual(got, [(["a", "b.*"], ["latest"], ["0s"]), (["a", "b.*"], ["C0"], ["15s"])])

    def test_the_cursor_follows_what_was_returned(self):
        subscription = pushd.Client(self.node(page("P", 1, 2)).url).subscribe("a", after="C0")
        cursors = [subscription.cursor] + [next(subscription) and subscription.cursor for _ in range(2)]
        self.assertEqual(cursors, ["C0", "C1", "P"])

    def test_placeholders_are_skipped_unless_types_names_them(self) -> None:
        _, body = page("P", 1, 2, 3, ended=True)
        for event in body["events"][::2]:
            event["type"] = "pushd.erased"
        for types, want in (None, [2]), (["*"], [2]), (["*", "pushd.erased"], [1, 2, 3]):
            node = self.node((200, body))
            subscription = pushd.Client(node.url).subscribe("a", types=types)
            self.assertEqual((offsets(subscription), subscription.cursor), (want, "P"))
            self.assertEqual(node.seen[0].query.get("type"), types)

    def test_a_page_may_take_longer_to_download_than_the_timeout(self) -> None:
        self.patch("pushd._cluster.RESPONSE_TIMEOUT", 2)
        node = self.node(page("P", 1, ended=True))
        node.seconds_per_byte = 0.02  # 3 s in all
        self.assertEqual((offsets(pushd.Client(node.url).subscribe("a")), len(node.seen)), ([1], 1))

    def test_it_resumes_after_any_outage(self):
        self.record_pauses()
        outage = [DROP, DROP, (404, b"no backend"), (302, b""), (200, b""), problem(503, "shutting_down")]
        node = self.node(page("P", 1), *outage, page("Q", 2, ended=True))
        with self.assertLogs("pushd", "WARNING"):
            self.assertEqual(offsets(pushd.Client(node.url).subscribe("a")), [1, 2])
        self.assertEqual({seen.query["after"][0] for seen in node.seen[1:]}, {"P"})

    def test_reconnects_spread_over_the_outage_so_far(self):
        pauses = self.record_pauses()
        self.patch("pushd._cluster._random.uniform", lambda _, most: most)
        self.patch("pushd._cluster.time.monotonic", lambda: sum(pauses))
        busy = problem(503, "overloaded", retry_after_ms=1000)
        pushd.Client(self.node(*[DROP] * 7, busy, page("P")).url).subscribe("a")
        self.assertEqual(pauses, [0.5, 0.5, 1, 2, 4, 8, 10, 11])

    def test_a_gap_says_whether_its_start_is_known(self):
        gaps, node = [], self.node(page("P", gaps=[GAP, GAP | {"from_unknown": True}], ended=True))
        list(pushd.Client(node.url).subscribe("a", on_gap=gaps.append))
        self.assertEqual([gap.first_unknown for gap in gaps], [False, True])

    def test_a_wrong_url_and_a_refusal_are_permanent(self):
        self.assert_fails("http_404", pushd.Client(self.node((404, b"")).url).subscribe, "a")
        subscription = pushd.Client(self.node(page("C"), problem(403, "forbidden")).url).subscribe("a")
        self.assert_fails("forbidden", next, subscription)

    def test_a_gap_without_on_gap_is_logged(self):
        node = self.node(page("C", 3, gaps=[GAP], ended=True))
        with self.assertLogs("pushd", "WARNING") as logs:
            self.assertEqual(offsets(pushd.Client(node.url).subscribe("a")), [3])
        self.assertIn("first=1, last=2, reason='expired'", logs.output[0])

    def test_the_cursor_does_not_pass_a_gap_whose_callback_raised(self):
        node = self.node(page("C", gaps=[GAP]))
        subscription = pushd.Client(node.url).subscribe("a", after="C0", on_gap=lambda gap: 1 / 0)
        self.assertRaises(ZeroDivisionError, next, subscription)
        self.assertEqual(subscription.cursor, "C0")

    def test_close_interrupts_a_long_poll(self):
        self.patch("pushd._subscription.POLL_WAIT", 10 * PATIENCE)
        node = self.node(page("C"), HANG)
        with pushd.Client(node.url).subscribe("a") as subscription:
            reading = background(offsets, subscription)
            node.next("events")
            node.next("events")
        self.assertEqual(reading.result(PATIENCE), [])

    def test_polls_that_return_nothing_at_once_are_paced(self):
        pauses = self.record_pauses()
        offsets(pushd.Client(self.node(page("C"), page("C"), page("C"), page("D", 1, ended=True)).url).subscribe("a"))
        self.assertEqual(len(pauses), 2)

    def test_a_huge_integer_does_not_block_its_page(self):
        body = json.dumps({"events": [envelope(1, data="N"), envelope(2)], "cursor": "C", "ended": True})
        node = self.node((200, body.replace('"N"', "9" * 5000).encode()))
        got = [event.data for event in pushd.Client(node.url).subscribe("a")]
        self.assertEqual((got, type(got[1])), ([Decimal("9" * 5000), 2], int))
