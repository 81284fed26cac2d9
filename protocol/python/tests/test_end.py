"""Ending a topic."""

import pushd
from fake import DROP, PUBLISHED, Case


class End(Case):
    def test_the_payload_is_optional(self):
        node = self.node(end=[PUBLISHED])
        for data, want in [
            (None, (b"", None)),
            ("done", (b"done", "text/plain")),
            (0, (b"0", "application/json")),
            (b"\xff", (b"\xff", "application/octet-stream")),
        ]:
            self.assertEqual(pushd.Client(node.url).end("a", data).offset, 1)
            seen = node.next("end")
            self.assertEqual((seen.target, seen.body, seen.headers["Content-Type"]), ("/v1/topics/a/end", *want))

    def test_it_is_retried(self):
        urls = [self.node(end=[DROP]).url, self.node(end=[(200, b"{}")]).url, self.node(end=[PUBLISHED]).url]
        self.assertEqual(pushd.Client(urls).end("a").id, "x")

    def test_an_end_whose_event_has_expired_is_a_duplicate(self):
        node = self.node(end=[(200, {"topic": "a", "offset": 7, "epoch": 1, "duplicate": True})])
        result = pushd.Client(node.url).end("a")
        self.assertEqual((result.offset, result.duplicate, result.id, len(node.seen)), (7, True, "", 1))
