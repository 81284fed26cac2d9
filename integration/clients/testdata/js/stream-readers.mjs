// Checks resumeExistingStream and LiveStream: test vectors, restarts, gaps and statuses.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LiveStream } from "@pushd/client/live-stream";
import { client, until } from "./fixture.mjs";
import { context, drain, follow, intercepted, lagging, newStream, restart, store, vectors } from "./stream-fixture.mjs";

const start = { type: "start" }, complete = { end: true, data: "complete" };
const chunks = (/** @type {string[]} */ ...texts) => texts.map((data) => ({ data }));

await client.request("/v1/policies/few.**", { method: "PUT", headers: { "Content-Type": "application/json" }, body: '{"max_events":4}' });

test("both readers follow the test vectors", async () => {
  assert(vectors.cases.length > 0 && vectors.restarts.length > 0);
  await Promise.all([...vectors.cases, ...vectors.restarts].map(async ({ name, events, text, error, following = { text, error } }) => {
    const { id, topic } = newStream();
    await store(topic, events);
    assert.deepEqual(await drain(context().resumeExistingStream(id)), { text, error }, name);
    assert.deepEqual(await follow(topic).ended(), { text, error }, name);
    assert.deepEqual(await drain(context({ client: lagging() }).resumeExistingStream(id)), following, name);
    assert.deepEqual(await follow(topic, {}, lagging()).ended(), following.error === "stream_restarted" ? { text, error } : following, name);
  }));
});

test("a reader pages past empty pages to the last restart, and reads a plain stream if it cannot", async () => {
  const restarted = newStream(), plain = newStream();
  await store(restarted.topic, [restart, ...chunks("old"), restart, ...chunks("new"), complete]);
  await store(plain.topic, [start, ...chunks("plain"), complete]);
  const sparse = intercepted((to) => (to.includes("before=latest") ? Response.json({ events: [], has_older: true, before: 5 }) : undefined));
  assert.deepEqual(await drain(context({ client: sparse }).resumeExistingStream(restarted.id)), { text: "new", error: null });
  const refused = intercepted((to) => (to.includes("before=") ? Response.json({ code: "bad_query", detail: "no" }, { status: 400 }) : undefined));
  assert.deepEqual(await drain(context({ client: refused }).resumeExistingStream(plain.id)), { text: "plain", error: null });
});

test("only a long stream whose numbers show one plain writer is read without a search", async () => {
  const long = 1001, text = "x".repeat(long - 1), first = { ...start, id: "w.1" };
  /** @type {(stem: string, after: number) => object} */
  const chunk = (stem, after) => ({ id: `${stem}.${long + after}`, data: "new" });
  for (const [name, head, tail, searches, want] of [
    ["plain", first, [], 0, { text, error: null }],
    ["a restart is last", first, [{ ...restart, id: `w.${long + 1}` }], 1, { text: "", error: null }],
    ["another writer's numbers", first, [restart, chunk("v", 2)], 1, { text: "new", error: null }],
    ["a replaced writer's chunk", first, [restart, chunk("w", 1)], 1, { text: "", error: "stream_failed" }],
    ["a writer that begins with a restart", { ...restart, id: "w.1" }, [restart, chunk("w", 2)], 1, { text: "new", error: null }],
    ["a restart that the numbers hide", first, [restart, chunk("w", 2)], 0, { text, error: "stream_restarted" }],
  ]) {
    const { id, topic } = newStream();
    await store(topic, [head]);
    await Promise.all([...text].map((data, n) => client.publish(topic, data, { id: `w.${n + 2}` })));
    await store(topic, tail);
    const asked = [], counting = intercepted((to) => void (/after=-|before=/.test(to) && asked.push(to)));
    const open = await context({ client: counting, replayEnded: false }).resumeExistingStream(id);
    await store(topic, [complete]);
    assert.deepEqual([await drain(open), asked.splice(0).length], [want, 1 + searches], `${name}, open`);
    assert.deepEqual([await drain(context({ client: counting }).resumeExistingStream(id)), asked.length], [want, 1 + searches], `${name}, ended`);
  }
});

test("skipCharacters fails after a restart, but not in a first attempt", async () => {
  for (const [before, want] of [[[], "w"], [[start], "w"], [[restart, ...chunks("old")], ""]]) {
    const { id, topic } = newStream();
    await store(topic, [...before, restart, ...chunks("new"), complete]);
    assert.deepEqual(await drain(context().resumeExistingStream(id, 2)), { text: want, error: want ? null : "stream_restarted" });
  }
});

test("an expired beginning fails a reader, and an expired attempt that was replaced does not", async () => {
  for (const [texts, want] of [[["a", "b"], { text: "ab", error: null }], [["a", "b", "c"], { text: "", error: "events_gone" }]]) {
    const { id, topic } = newStream("few");
    await store(topic, [restart, ...chunks("old"), restart, ...chunks(...texts), complete]);
    assert.deepEqual(await drain(context({ prefix: "few" }).resumeExistingStream(id)), want);
    assert.deepEqual(await follow(topic).ended(), want);
  }
});

for (const via of ["ws", "sse", "longpoll", "poll"]) {
  test(`LiveStream waits for its writer, and clears its text at a restart (${via})`, async () => {
    const { topic } = newStream(), { seen, shows } = follow(topic, { via, pollMs: 20 });
    await store(topic, [start, restart, ...chunks("old")]);
    await shows("streaming:old");
    await store(topic, [restart, ...chunks("new", "er"), complete]);
    await shows("complete:newer");
    assert.deepEqual(seen, ["streaming:old", "waiting:", "streaming:new", "streaming:newer", "complete:newer"]);
  });
}

test("LiveStream fails at a gap, and when its topic is deleted", async () => {
  let beforePoll = () => {};
  const { topic } = newStream("few"), behind = follow(topic, { via: "poll", pollMs: 20 }, intercepted(() => beforePoll()));
  await store(topic, [start, ...chunks("Do ")]);
  await behind.shows("streaming:Do ");
  let rest;
  beforePoll = () => rest ??= store(topic, [...chunks("not ", "delete ", "the ", "database", "."), complete]);
  assert.deepEqual(await behind.ended(), { text: "Do ", error: "events_gone" });

  const deleted = newStream(), reader = follow(deleted.topic);
  await store(deleted.topic, [start, ...chunks("one")]);
  await reader.shows("streaming:one");
  await client.request("/v1/topics/" + deleted.topic, { method: "DELETE" });
  assert.deepEqual(await reader.ended(), { text: "one", error: "events_gone" });
});

test("LiveStream leaves stalled at a heartbeat or a chunk", async () => {
  const { topic } = newStream(), { seen, shows } = follow(topic, { silenceMs: 50 });
  await store(topic, [restart, ...chunks("one")]);
  await shows("stalled:one");
  seen.length = 0;
  await client.publish(topic, "", { type: "heartbeat", ack: "none" });
  await shows("stalled:one");
  assert.deepEqual(seen, ["streaming:one", "stalled:one"]);
  await store(topic, [...chunks("two"), complete]);
  await shows("complete:onetwo");
});

test("LiveStream reports a backlog as one change, and only an explicit end as complete", async () => {
  for (const [outcome, status] of [["complete", "complete"], ["stopped", "stopped"], ["", "stopped"], ["failed", "failed"]]) {
    const { topic } = newStream();
    await store(topic, [restart, ...chunks("old"), restart, ...chunks("a", "b")]);
    const { seen, shows, ended } = follow(topic);
    await shows("streaming:ab");
    await client.end(topic, outcome);
    await ended();
    assert.deepEqual(seen, ["streaming:ab", `${status}:ab`]);
  }
});

test("LiveStream does not show the end of a deleted stream as complete", async () => {
  for (const [before, status] of [[[], "stopped"], [[start], "complete"]]) {
    const { topic } = newStream();
    await store(topic, [...before, complete]);
    const { seen, ended } = follow(topic);
    await ended();
    assert.deepEqual(seen, [`${status}:`]);
  }
});

test("close() keeps the snapshot, and client.close() clears the text", async () => {
  const { topic } = newStream(), closed = follow(topic), signedOut = follow(topic);
  await store(topic, [start, ...chunks("private")]);
  await Promise.all([closed.shows("streaming:private"), signedOut.shows("streaming:private")]);
  closed.live.close();
  client.close();
  assert.deepEqual([closed.seen.at(-1), await signedOut.ended()], ["streaming:private", { text: "", error: "closed" }]);
  await until(() => client.state === "closed");
});

test("LiveStream fails with the error of its subscription, and refuses patterns", async () => {
  assert.deepEqual(await follow("a..b").ended(), { text: "", error: "bad_topic" });
  for (const topic of ["streams.*", ["a", "b"], ""]) assert.throws(() => new LiveStream(client, topic), /topic must be the name of one topic/);
});
