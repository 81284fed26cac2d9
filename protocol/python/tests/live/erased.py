"""Erasing writes placeholders to the node in PUSHD_SERVER. Reading then runs with the client of any release."""

import os
import unittest
from itertools import islice

import pushd

URL = os.environ["PUSHD_SERVER"]
PLAIN = [("start", ""), (None, "a"), (None, "b")]
RETRIED = [("start", ""), ("start", "restart"), (None, "old"), ("start", "restart"), *PLAIN[1:]]

# Each stream has the text "ab". The outcomes are those after the erasure of each event in turn.
STREAMS = {
    "plain": (PLAIN, "failed failed failed stopped"),
    "numbered": (PLAIN, "failed failed failed stopped"),
    "retried": (RETRIED, "complete complete complete failed failed failed stopped"),
}


class Erasing(unittest.IsolatedAsyncioTestCase):
    def test_an_event_and_the_result_of_a_publish(self) -> None:
        client = pushd.Client(URL)
        results = [client.publish("room", data) for data in ("secret", b"secret", "kept")]
        with client.subscribe("room", after="earliest") as events:
            client.erase([next(events), results[1]])
        with client.subscribe("room", after="earliest", types=["*", "pushd.erased"]) as events:
            got = [(event.type, event.data) for event in islice(events, 3)]
        self.assertEqual(got, [("pushd.erased", {}), ("pushd.erased", {}), (None, "kept")])
        with client.subscribe("room", after="earliest") as events:
            self.assertEqual(next(events).data, "kept")

    async def test_each_event_of_a_stream(self) -> None:
        async with pushd.AsyncClient(URL) as client:
            for name, (events, _) in STREAMS.items():
                for erased in range(len(events) + 1):
                    topic, stem = f"{name}.{erased}", "w." if name == "numbered" else "w-"
                    results = [
                        await client.publish(topic, data, type=kind, id=f"{stem}{n}")
                        for n, (kind, data) in enumerate(events, 1)
                    ]
                    results.append(await client.end(topic, "complete"))
                    await client.erase(results[erased])


class Reading(unittest.IsolatedAsyncioTestCase):
    def test_a_subscription_reads_past_placeholders(self) -> None:
        with pushd.Client(URL).subscribe("room", after="earliest") as events:
            self.assertEqual(next(event.data for event in events if event.type != "pushd.erased"), "kept")

    @unittest.skipUnless(hasattr(pushd, "AsyncClient"), "this release has no streams")
    async def test_a_stream_is_whole_or_fails(self) -> None:
        async with pushd.AsyncClient(URL) as client:
            for name, (_, outcomes) in STREAMS.items():
                for erased, want in enumerate(outcomes.split()):
                    reader = client.read_stream(f"{name}.{erased}")
                    try:
                        self.assertEqual("".join([text async for text in reader]), "ab", (name, erased))
                    except pushd.Error as error:
                        self.assertEqual(error.code, "stream_failed")
                    if hasattr(reader, "outcome"):
                        self.assertEqual(reader.outcome or "failed", want, (name, erased))


unittest.main()
