// Which publishes wait for which subscriptions, and for how long. The network and the clock are fakes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createResumableStreamContext } from "@pushd/client/server";
import { TRANSPORTS, never, outcome, start } from "./model-client.mjs";

const ROUND_TRIP_MS = 100; // more than any in the model
const TIMEOUT_MS = 5000;
const NODES = ["http://n1", "http://n2", "http://n3"];

/** A WebSocket whose handshake a proxy leaves unanswered. */
class Unanswered {
  close() {}
}

/** Leaves the requests that match without a response. @param {(url: string, init: RequestInit) => boolean} matches */
function swallow(matches) {
  const { fetch } = globalThis;
  globalThis.fetch = (url, init) => (matches(url, init) ? never() : fetch(url, init));
}

/** Each call, and whether it has an ephemeral event. @type {[string, boolean, (client: import("@pushd/client").Client) => Promise<unknown>][]} */
const CALLS = [
  ["publish", false, (client) => client.publish("stored", 1)],
  ["batch", false, (client) => client.publishBatch([{ topic: "batch", data: 1 }])],
  ["end", false, (client) => client.end("ended", 1)],
  ["ephemeral publish", true, (client) => client.publish("ephemeral", 1, { ack: "none" })],
  ["mixed batch", true, (client) => client.publishBatch([{ topic: "mixed", data: 1 }, { topic: "mixed", data: 2, ack: "none" }])],
];

/** The options of a subscription, and whether it can miss a stored event. @type {[import("@pushd/client").SubscribeOptions, boolean][]} */
const STARTS = [
  [{ after: "earliest" }, false],
  [{ after: "AQIDBAUGBwgJ" }, false],
  [{ after: "-QIDBAUGBwgJ" }, false], // a cursor too
  [{}, true],
  [{ after: "" }, true],
  [{ after: "latest" }, true],
  [{ after: -1 }, true],
  [{ after: "@10m" }, true],
  [{ after: new Date(0) }, true],
  [{ after: "earliest", presence: {} }, true],
  [{ after: "AQIDBAUGBwgJ", presence: { watch: true } }, true],
];

for (const [options, missesStored] of STARTS) {
  test(`a subscription with ${JSON.stringify(options)} holds back ${missesStored ? "all" : "only ephemeral"} publishes`, async (t) => {
    const { client, pass, watch } = start(t, { WebSocket: Unanswered });
    watch("a", options);
    const calls = CALLS.map(([name, ephemeral, call]) => ({ name, ephemeral, seen: outcome(call(client)) }));
    const finished = () => calls.filter(({ seen }) => seen.result).map(({ name }) => name);
    await pass(ROUND_TRIP_MS);
    assert.deepEqual(finished(), missesStored ? [] : ["publish", "batch", "end"]);
    await pass(TIMEOUT_MS + 2 * ROUND_TRIP_MS);
    assert.equal(finished().length, CALLS.length);
  });
}

test("ephemeral and stored publishes to one topic keep their order behind a subscription from earliest", async (t) => {
  const { client, node, pass, watch } = start(t, { WebSocket: Unanswered });
  const stored = () => node.topic("b").events.map(({ data }) => data); // the model stores ephemeral events too
  watch("a", { after: "earliest" });
  client.publish("b", 1);
  client.publish("b", 2, { ack: "none" });
  client.publish("b", 3);
  await pass(TIMEOUT_MS - 1);
  assert.deepEqual(stored(), [1]);
  await pass(1000);
  assert.deepEqual(stored(), [1, 2, 3]);
});

for (const via of TRANSPORTS) {
  test(`${via}: 20 jobs with a topic each take a round trip each, and miss nothing`, async (t) => {
    const { client, pass, watch } = start(t), subscriptions = [];
    const submit = async () => {
      for (let n = 0; n < 20; n++) {
        subscriptions.push(watch(`job.${n}`, { via, after: "earliest" }));
        await client.publish(`job.${n}`, n);
      }
    };
    const submitted = outcome(submit());
    await pass(20 * ROUND_TRIP_MS * 0.7); // a round trip takes 44 ms on average
    assert.deepEqual(submitted, { result: true });
    await pass(5000);
    assert.deepEqual(subscriptions.map(({ log }) => log), subscriptions.map((_, n) => [n]));
  });

  test(`${via}: an ephemeral publish stays behind a subscription from earliest whose first token fails`, async (t) => {
    const { client, pass, watch } = start(t), { getToken } = client;
    client.getToken = () => {
      client.getToken = getToken;
      throw new Error("down");
    };
    const subscription = watch("a", { via, after: "earliest" });
    const published = outcome(client.publish("a", 1, { ack: "none" }).then(() => subscription.state));
    await pass(TIMEOUT_MS);
    assert.deepEqual(published, { result: "open" });
  });
}

/** Ways in which a subscription's first connection times out although polls work. @type {[string, object, () => void][]} */
const STALLS = [
  ["an unanswered WebSocket", { WebSocket: Unanswered }, () => {}],
  ["a buffered stream", { WebSocket: undefined }, () => swallow((_, { headers }) => headers?.Accept === "text/event-stream")],
];

for (const [name, options, breakNetwork] of STALLS) {
  for (const url of [NODES[0], NODES]) {
    test(`a publish waits for the first poll after ${name} at ${url}`, async (t) => {
      const { client, pass, watch } = start(t, { ...options, url }), topics = [..."abcdefghij"];
      breakNetwork();
      const subscriptions = topics.map((topic) => watch(topic));
      const results = topics.map((topic, n) => outcome(client.publish(topic, n)));
      await pass(TIMEOUT_MS + 2 * ROUND_TRIP_MS);
      assert.deepEqual(results.map(({ result }) => result?.offset), topics.map(() => 1));
      await pass(120000);
      assert.deepEqual(subscriptions.map(({ log }) => log.filter((entry) => entry !== "unreachable")), topics.map((_, n) => [n]));
    });
  }
}

test("a subscription that no publish waits for tries each node before it polls", async (t) => {
  const { network, pass, watch } = start(t, { WebSocket: Unanswered, url: NODES });
  watch("a");
  await pass(NODES.length * TIMEOUT_MS - 1);
  assert.deepEqual(network.node.tokens, []);
});

test("a subscription whose poll is unanswered too delays publishes once, by twice timeoutMs", async (t) => {
  const { client, pass, watch } = start(t, { WebSocket: Unanswered, url: NODES });
  swallow((_, { method }) => !method);
  watch("a");
  const first = outcome(client.publish("b", 1));
  await pass(2 * TIMEOUT_MS - 1);
  assert.deepEqual(first, {});
  await pass(ROUND_TRIP_MS);
  const later = [client.publish("b", 2), client.publish("c", 3, { ack: "none" })].map(outcome);
  await pass(ROUND_TRIP_MS);
  assert.deepEqual([first, ...later].map(({ result }) => result?.offset), [1, 2, 1]);
});

test("the subscriptions of resumable streams hold back no chunk", async (t) => {
  const { client, node, pass } = start(t, { WebSocket: Unanswered });
  const makeStream = () => new ReadableStream({ start: (controller) => controller.enqueue("chunk") });
  const { fetch } = globalThis;
  globalThis.fetch = (url, init) => fetch(url, { ...init, body: init.body ?? "null" }); // the model parses the start event
  createResumableStreamContext({ client }).createNewResumableStream("s", makeStream).then((stream) => stream.getReader().read());
  await pass(2 * ROUND_TRIP_MS);
  assert.deepEqual(node.topic("streams.s").events.map(({ data }) => data), [null, "chunk"]);
});
