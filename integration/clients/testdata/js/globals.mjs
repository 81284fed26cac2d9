// The client in runtimes that lack a global or response streams, as React Native and Jest's jsdom do.
import assert from "node:assert/strict";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Client, escapeSegment } from "@pushd/client";
import WebSocket from "ws";
import { until, url } from "./fixture.mjs";

const OPTIONAL = ["TextDecoder", "TextEncoder", "atob", "btoa", "Response", "Headers", "ReadableStream", "Blob", "crypto", "queueMicrotask", "AbortSignal.timeout"];
const TEXTS = ["", "a", "ab", "abc", "\ufeffé€😀 ~%41+/", "\0\x7f\x80\u07ff\u0800\uffff", "lone \ud83d", "\ude00 lone"];
const BYTES = [1, 2, 3, 256].map((length) => Uint8Array.from({ length }, (_, i) => 255 - i));

/** The body of a response, by the runtime that has it. */
const BODIES = {
  "no stream": () => undefined,
  "a Node stream, as in node-fetch": (response) => response,
  "a stream": (response) => ({ getReader: (chunks = response[Symbol.asyncIterator]()) => ({ read: () => chunks.next() }) }),
};

/** A fetch that needs no global, unlike Node's. @param {(response: import("node:http").IncomingMessage) => unknown} bodyOf */
function fetchWith(bodyOf) {
  return (target, { method, headers, body, signal }) => new Promise((resolve, reject) => {
    const sent = request(target, { method, headers, agent: false }, (response) => resolve({
      ok: response.statusCode < 300,
      status: response.statusCode,
      headers: { get: (name) => response.headers[name.toLowerCase()] },
      body: bodyOf(response),
      text: async () => Buffer.concat(await response.toArray()).toString(),
      json: async () => JSON.parse(await text(response)),
    }));
    signal.addEventListener("abort", () => sent.destroy());
    sent.on("error", reject).end(body);
  });
}

/** Removes globals, or their members, until the test ends. @param {import("node:test").TestContext} t @param {string[]} names */
function remove(t, names) {
  for (const name of names) {
    const [key, parent] = name.split(".").reverse(), owner = parent ? globalThis[parent] : globalThis;
    const descriptor = Object.getOwnPropertyDescriptor(owner, key);
    delete owner[key];
    t.after(() => descriptor && Object.defineProperty(owner, key, descriptor));
  }
}

/** Publishes, subscribes, reads and works, with every kind of payload. @param {Client} client @param {string} topic also a consumer's name */
async function useEverything(client, topic) {
  const want = [...TEXTS.map((one) => one.toWellFormed()), ...BYTES, { n: 1 }], errors = [], onError = (err) => errors.push(err.message);
  const logs = { ws: [], longpoll: [], poll: [], worker: [] };
  for (const via of ["ws", "longpoll", "poll"]) {
    client.subscribe(topic, { via, pollMs: 20, presence: {}, onEvent: ({ data }) => logs[via].push(data), onError }).setStatus("é");
  }
  const worker = client.consume(topic, ({ data }) => logs.worker.push(data), { worker: "é", onError });
  await Promise.all([...TEXTS, ...BYTES].map((data) => client.publish(topic, data))); // as a batch
  await client.publish(topic, { n: 1 });
  await until(() => errors.length || Object.values(logs).every((log) => log.length === want.length));
  await worker.close();
  const history = (await client.history(topic)).events.map(({ data }) => data);
  assert.deepEqual({ ...logs, history, errors }, { ws: want, longpoll: want, poll: want, worker: want, history: want, errors: [] });
  for (const one of TEXTS) assert.equal(decodeURIComponent(escapeSegment(one).replaceAll("~", "%")), one.toWellFormed());
}

const RUNTIMES = [
  ...Object.keys(BODIES).map((body) => [OPTIONAL, body]),
  ...OPTIONAL.map((name) => [[name], "a stream"]),
];

for (const [n, [missing, body]] of RUNTIMES.entries()) {
  test(`without ${missing.join(", ")}; a response has ${body}`, { timeout: 60000 }, async (t) => {
    const client = new Client({ url, WebSocket, fetch: fetchWith(BODIES[body]) });
    t.after(() => client.close());
    const topic = `runtime-${n}`;
    await client.request(`/v1/consumers/${topic}`, { method: "PUT", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ topics: [topic] }), tries: 20 });
    remove(t, missing);
    await useEverything(client, topic);
  });
}

test("without TextDecoder, a subscription falls back from SSE to long polls", async (t) => {
  const client = new Client({ url, WebSocket: undefined, timeoutMs: 1000, fetch: fetchWith(BODIES["a stream"]) }), received = [];
  t.after(() => client.close());
  remove(t, ["TextDecoder"]);
  const subscription = client.subscribe("fallback", { after: "earliest", onEvent: ({ data }) => received.push(data) });
  await until(() => subscription.state === "open");
  await client.publish("fallback", "é");
  await until(() => received.length);
  assert.deepEqual([received, subscription.via === "sse"], [["é"], false]);
});
