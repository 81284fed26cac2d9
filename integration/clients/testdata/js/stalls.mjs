// When a WebSocket that stalls is replaced by SSE. The network and the clock are fakes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "@pushd/client";

/** Returns a subscribed client and its network, whose WebSockets "work", "stall" or "fail". */
function start(t, sockets) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 1e12 });
  const network = { sockets, down: false, requests: 0 };
  class FakeSocket {
    constructor() {
      network.drop = () => this.onclose({ code: 1006, reason: "" });
      if (network.sockets === "fail") queueMicrotask(network.drop);
      if (network.sockets !== "work") return;
      queueMicrotask(() => {
        this.readyState = 1;
        this.onopen();
      });
    }

    send(text) {
      const { id, subscribe } = JSON.parse(text), reply = subscribe ? { subscribed: { cursor: "c" } } : { pong: {} };
      queueMicrotask(() => this.onmessage({ data: JSON.stringify({ id, ...reply }) }));
    }

    close() {}
  }
  const fetch = async (_, { headers }) => {
    network.requests++;
    if (network.down) throw new TypeError("down");
    if (headers.Accept !== "text/event-stream") return Response.json({ events: [], cursor: "c" });
    const start = (stream) => stream.enqueue(new TextEncoder().encode("id: c\n\n"));
    return new Response(new ReadableStream({ start }), { headers: { "Content-Type": "text/event-stream" } });
  };
  const client = new Client({ url: "http://127.0.0.1:1", WebSocket: FakeSocket, fetch });
  t.after(() => client.close());
  const pass = async (seconds) => {
    for (let ms = 0; ms < seconds * 1000; ms += 100) {
      t.mock.timers.tick(100);
      await new Promise(setImmediate);
    }
  };
  return { client, network, pass, subscription: client.subscribe("a") };
}

/** Starts with a WebSocket that works, and drops it. */
async function lose(t, sockets) {
  const started = start(t, "work");
  await started.pass(1);
  assert.equal(started.subscription.state, "open");
  started.network.sockets = sockets;
  started.network.drop();
  return started;
}

test("a WebSocket that has worked is kept through stalls, also for a new subscription", async (t) => {
  const { client, network, pass, subscription } = await lose(t, "stall");
  const added = client.subscribe("b");
  await pass(40);
  network.sockets = "work";
  await pass(20);
  assert.deepEqual([subscription.via, added.via, client.state, network.requests], ["ws", "ws", "open", 0]);
});

test("stalls after a long outage do not cause a fallback", async (t) => {
  const { network, pass, subscription } = await lose(t, "stall");
  network.down = true;
  await pass(90);
  network.down = false;
  await pass(30);
  assert.equal(subscription.via, "ws");
});

test("a WebSocket that keeps stalling is replaced", async (t) => {
  const { pass, subscription } = await lose(t, "stall");
  await pass(90);
  assert.equal(subscription.via, "sse");
});

test("a WebSocket that is refused is replaced immediately", async (t) => {
  const { pass, subscription } = await lose(t, "fail");
  await pass(2);
  assert.equal(subscription.via, "sse");
});

test("a WebSocket that has never worked is replaced after one stall", async (t) => {
  const { pass, subscription } = start(t, "stall");
  await pass(7);
  assert.equal(subscription.via, "sse");
});
