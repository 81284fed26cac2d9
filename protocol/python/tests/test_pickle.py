"""multiprocessing pickles the client that it passes to another process."""

import pickle

import pushd
from fake import PUBLISHED, Case


def get_token():
    return "t"


class Pickling(Case):
    def test_a_client_without_connections_keeps_its_token(self):
        for token, header in (None, None), ("t", "Bearer t"), (get_token, "Bearer t"):
            with self.subTest(token):
                node = self.node(PUBLISHED)
                with pickle.loads(pickle.dumps(pushd.Client(node.url, token))) as client:
                    client.publish("a", "")
                self.assertEqual(node.seen[0].headers["Authorization"], header)
