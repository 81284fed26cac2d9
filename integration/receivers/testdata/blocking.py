"""An application of Python's blocking client. integration/internal/cell has its protocol."""

import json
import sys
import threading
import time
import traceback
from urllib.request import ProxyHandler, build_opener

import pushd

from worker_gaps import watch_gaps

CONCURRENCY = 16

output = threading.Lock()


class Planned(Exception):
    """The application's own failure."""


class App:
    """The application of one cell."""

    def __init__(self, number, cell):
        self.number, self.cell, self.cursor = number, cell, cell["after"]
        self.client = pushd.Client(cell["urls"], self.token)
        self.going = threading.Event()
        self.finished = False
        self.leave = lambda: None  # ends the present receiver

    def token(self):
        with build_opener(ProxyHandler({})).open(self.cell["token_url"], timeout=10) as response:
            return response.read().decode()

    def report(self, **fields):
        with output:
            print(json.dumps({"id": self.number, **fields}), flush=True)

    def missed(self, gap):
        self.report(gap={"from": gap.first, "to": gap.last})

    def stop(self):
        self.finished = True
        self.going.set()
        self.leave()

    def run(self):
        self.report(ready=True)
        self.going.wait()
        try:
            while not self.finished:
                getattr(self, self.cell["receiver"])()
        except Exception:  # noqa: BLE001 - the test reports it
            self.report(error=traceback.format_exc())
        self.report(done=True)

    def entered(self, leave):
        self.leave = leave
        if self.finished:
            leave()

    def act(self, token):
        """Performs the cell's action if the token is marked."""
        ms = self.cell["marks"].pop(token, None)
        if ms is None:
            return
        if self.cell["action"] == "cancel":
            threading.Timer(ms / 1000, self.cancel, [self.leave]).start()
            return
        self.report(acted=True)
        match self.cell["action"]:
            case "slow":
                time.sleep(ms / 1000)
            case "throw":
                raise Planned
            case "publish":
                self.client.publish("replies", token)
            case "unsubscribe":
                self.leave()

    def cancel(self, leave):
        leave()
        self.report(acted=True)

    def subscribe(self):
        with self.client.subscribe(self.cell["topic"], after=self.cursor, on_gap=self.missed) as subscription:
            self.entered(subscription.close)
            try:
                for event in subscription:
                    if event.type == "token":
                        self.report(got=event.data)
                        self.act(event.data)
                    else:
                        self.finished = True  # the topic has ended
            except Planned:
                pass
        self.cursor = subscription.cursor

    def consume(self):
        def handler(event):
            if event.type == "token":
                self.act(event.data)
                self.report(got=event.data, attempt=event.attempt)

        stop = threading.Event()
        self.entered(stop.set)
        with watch_gaps(self.cell["consumer"], self.missed):
            self.client.consume(self.cell["consumer"], handler, concurrency=CONCURRENCY, stop=stop)


def main():
    apps = {}
    for order in map(json.loads, sys.stdin):
        number = order["id"]
        if "start" in order:
            apps[number] = App(number, order["start"])
            threading.Thread(target=apps[number].run, daemon=True).start()
        elif "go" in order:
            apps[number].going.set()
        else:
            apps[number].stop()


if __name__ == "__main__":
    main()
