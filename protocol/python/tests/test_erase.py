"""Erasing events."""

import pushd
from fake import DROP, Case, envelope, problem


class Erase(Case):
    def test_it_is_retried_until_a_node_confirms_it(self) -> None:
        self.record_pauses()
        node = self.node(erase=[DROP, problem(503, "outcome_unknown"), (200, b"<html>"), (204, b"")])
        pushd.Client(node.url).erase([envelope(3), envelope(5)])
        want = "/v1/topics/a/erase", {"epoch": 1, "offsets": [3, 5]}
        self.assertEqual([(seen.target, seen.json) for seen in node.seen], [want] * 4)

    def test_bad_input_sends_nothing(self) -> None:
        node = self.node(erase=[(204, b"")])
        client, event = pushd.Client(node.url), envelope(1)
        others = [None, "a", 1, {}, envelope(0), envelope(True), envelope("1"), envelope(1, topic="a.*")]
        seconds = [*others, envelope(2, topic="b"), envelope(2, epoch=2)]
        for bad in [*others, [], [event] * 1001, *([event, second] for second in seconds)]:
            self.assertRaises(pushd.Error, client.erase, bad)
        self.assertEqual(node.seen, [])
        client.erase([event] * 1000)
        self.assertEqual(len(node.seen), 1)
