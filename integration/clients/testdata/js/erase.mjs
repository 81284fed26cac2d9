// Erases events, and reads their placeholders. Further arguments: a project with pusher-js, and the releases' directories.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { test } from "node:test";
import { LiveState, preload } from "@pushd/client/live-state";
import { recover } from "@pushd/client/pusher-recovery";
import { client, stored, until, url } from "./fixture.mjs";
import { drain, intercepted, newStream, restart, store } from "./stream-fixture.mjs";

const start = { type: "start", data: { prompt: "p" } }, end = { end: true, data: "complete" };
const plain = [start, { data: "a" }, { data: "b" }, end], numbered = plain.map((event, i) => ({ ...event, id: `w.${i + 1}` }));
const retried = [start, restart, { data: "old" }, restart, ...plain.slice(1)];

/** Each stream has the text "ab", and one erased event. */
const streams = [];
for (const [events, statuses] of [
  [plain, "failed failed failed stopped"],
  [numbered, "failed failed failed stopped"],
  [retried, "complete complete complete failed failed failed stopped"],
]) {
  for (const [i, status] of statuses.split(" ").entries()) {
    const { id, topic } = newStream();
    await store(topic, events);
    await client.erase((await client.history(topic)).events[i]);
    streams.push({ id, topic, status, name: `event ${i + 1} of ${JSON.stringify(events)}` });
  }
}
const initial = await preload(client, "room", () => []);
await client.erase([await client.publish("room", "secret"), await client.publish("room", new Uint8Array(3), { type: "file" })]);
await client.publish("room", "kept");

test("bad input erases nothing", async () => {
  const event = await client.publish("input", "kept");
  const others = [undefined, "input", 1, Promise.resolve(event), ...[{ offset: undefined }, { offset: 0 }, { epoch: 1.5 }, { topic: ".." }].map((bad) => ({ ...event, ...bad }))];
  const seconds = [...others, { ...event, topic: "other" }, { ...event, epoch: event.epoch + 1 }];
  for (const bad of [...others, [], Array(1001).fill(event), ...seconds.map((second) => [event, second])]) await assert.rejects(client.erase(bad), /^TypeError: erase: /);
  await assert.rejects(client.erase([event, { ...event, offset: 2 }]), { code: "bad_request" });
  await assert.rejects(client.erase({ ...event, epoch: event.epoch + 1 }), { code: "events_gone" });
  assert.deepEqual(await stored("input"), ["kept"]);
  await client.erase(Array(1000).fill(event));
  assert.deepEqual(await stored("input"), [{}]);
});

test("an erasure is retried until a node confirms it", async () => {
  const responses = [new Response("", { status: 503 }), new Response("<html>")];
  await intercepted(() => responses.shift()).erase(await client.publish("retried", "secret"));
  assert.deepEqual(await stored("retried"), [{}]);
});

test("LiveState skips placeholders", async () => {
  const live = new LiveState(client, "room", { initial, load: () => [], reduce: (state, { data }) => [...state, data] });
  await until(() => live.snapshot.state.includes("kept"));
  assert.deepEqual(live.snapshot.state, ["kept"]);
});

test("pusher-js recovers past a placeholder", async (t) => {
  const library = createRequire(resolve(process.argv[3], "package.json"))("pusher-js"), { hostname, port } = new URL(url), seen = [];
  const pusher = recover(new (library.Pusher ?? library)("key", { cluster: "", wsHost: hostname, wsPort: port, forceTLS: false, enabledTransports: ["ws"] }));
  t.after(() => pusher.disconnect());
  pusher.subscribe("room").bind_global((type) => seen.push(type));
  await until(() => seen.length);
  pusher.disconnect();
  await client.erase(await client.publish("pusher.1001.room", "secret"));
  await client.publish("pusher.1001.room", "kept");
  pusher.connect();
  await until(() => seen.includes("message"));
  assert.deepEqual(seen.filter((type) => type !== "pusher:subscription_succeeded"), ["pushd.erased", "message"]);
});

for (const release of [resolve("node_modules/@pushd/client"), ...process.argv.slice(4)]) {
  const connect = async (t) => {
    const reader = new (await import(`${release}/pushd.js`)).Client({ url });
    t.after(() => reader.close());
    return reader;
  };

  test(`${release} reads past placeholders on every transport`, async (t) => {
    const reader = await connect(t), asking = release.endsWith("@pushd/client") && { types: ["*", "pushd.erased"] };
    for (const via of ["ws", "sse", "longpoll", "poll"]) {
      const seen = [], subscription = reader.subscribe("room", { after: "earliest", via, ...asking, onEvent: ({ type, data }) => seen.push(type ?? data) });
      await until(() => seen.includes("kept"));
      subscription.close();
      assert.deepEqual(seen, ["pushd.erased", "pushd.erased", "kept"], via);
    }
  });

  const { version } = JSON.parse(readFileSync(`${release}/package.json`, "utf8"));
  const todo = /^0\.([5-9]|10)\./.test(version) && "its reader drops the text from a placeholder on, without an error";
  test(`${release} resumes a whole text or fails`, { skip: !existsSync(`${release}/resumable.js`), todo }, async (t) => {
    const context = (await import(`${release}/resumable.js`)).createResumableStreamContext({ client: await connect(t), replayEnded: true });
    for (const { id, name } of streams) {
      const { text, error } = await drain(context.resumeExistingStream(id));
      assert.equal(error ?? text, error ? "stream_failed" : "ab", name);
    }
  });

  test(`${release} shows only a whole text as complete`, { skip: !existsSync(`${release}/live-stream.js`) }, async (t) => {
    const { LiveStream } = await import(`${release}/live-stream.js`), reader = await connect(t);
    for (const { topic, status, name } of streams) {
      const live = new LiveStream(reader, topic);
      await until(() => /^(complete|stopped|failed)$/.test(live.snapshot.status));
      assert.equal(live.snapshot.status, status, name);
      if (status !== "failed") assert.equal(live.snapshot.text, "ab", name);
    }
  });
}
