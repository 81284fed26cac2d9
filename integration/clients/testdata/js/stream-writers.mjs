// Checks writers with restart: retries, fencing, stops and outcomes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertLogged, client, logged, stored, until } from "./fixture.mjs";
import { context, drain, follow, intercepted, newStream, restart, store } from "./stream-fixture.mjs";

/** Starts an attempt whose source the test feeds. @param {string} id */
async function attempt(id, options = {}) {
  const state = { stops: 0, canceled: false };
  const source = new ReadableStream({ start: (out) => void (state.out = out), cancel: () => void (state.canceled = true) });
  const streams = context({ restart: true, onStop: () => state.stops++, waitUntil: (writing) => { state.writing = writing; }, ...options });
  state.stream = await streams.createNewResumableStream(id, () => source);
  return state;
}

/** Starts an attempt that has stored the text "old", and whose subscriptions receive nothing. @param {{id: string, topic: string}} stream */
async function deafAttempt({ id, topic }, options = {}) {
  const deaf = intercepted((to, init) => (init.method || /before=|after=-1/.test(to) ? undefined : new Promise(() => {})));
  const state = await attempt(id, { client: deaf, ...options });
  state.out.enqueue("old");
  await until(async () => (await stored(topic)).includes("old"));
  return state;
}

const write = (/** @type {string} */ id, /** @type {string[]} */ texts, options = {}) =>
  context({ restart: true, ...options }).createNewResumableStream(id, () => ReadableStream.from(texts));

test("a failed attempt fails its stream with the source's error, and the next one replaces it", async () => {
  const { id, topic } = newStream(), page = follow(topic), error = new Error("the model failed");
  await client.publish(topic, "", { type: "start" });
  const first = await attempt(id), outcome = first.stream.pipeTo(new WritableStream());
  const reader = (await context().resumeExistingStream(id)).getReader();
  first.out.enqueue("old");
  assert.equal((await reader.read()).value, "old");
  first.out.error(error);
  await assert.rejects(outcome, (got) => got === error);
  await assert.rejects(context({ restart: true }).createNewResumableStream(id, () => { throw error; }), (got) => got === error);
  assert.equal(await context().hasExistingStream(id), true);
  assert.deepEqual(await drain(write(id, ["n", "ew"])), { text: "new", error: null });
  await assert.rejects(reader.read(), { code: "stream_restarted" });
  await page.shows("complete:new");
});

test("a failure that nobody is reading is logged, and still fails a later read", async () => {
  const first = await attempt(newStream().id);
  first.out.enqueue(Uint8Array.of(1));
  await first.writing;
  assertLogged(/takes strings/);
  await assert.rejects(first.stream.getReader().read(), TypeError);
});

test("a silent writer that is replaced cancels its source and fails", async () => {
  const { id } = newStream(), first = await attempt(id), outcome = drain(first.stream);
  const second = await attempt(id);
  assert.deepEqual(await outcome, { text: "", error: "stream_restarted" });
  await first.writing;
  assert.deepEqual([first.canceled, first.stops], [true, 0]);
  second.out.close();
  await second.writing;
});

for (const [action, wake] of [["chunk", (out) => out.enqueue("late")], ["end", (out) => out.close()]]) {
  for (const successor of ["running", "complete"]) {
    test(`the ${action} of a frozen writer is refused when its successor is ${successor}`, async () => {
      const stream = newStream(), frozen = await deafAttempt(stream), outcome = drain(frozen.stream);
      const rest = [restart, { data: "new" }, ...(successor === "complete" ? [{ end: true, data: "complete" }] : [])];
      await store(stream.topic, rest);
      wake(frozen.out);
      assert.equal((await outcome).error, "stream_restarted");
      assert.deepEqual([await stored(stream.topic), frozen.stops], [["restart", "old", ...rest.map(({ data }) => data)], 0]);
    });
  }

  test(`a writer that learns of a stop from its ${action} does not fail`, async () => {
    const stream = newStream(), stopped = await deafAttempt(stream);
    await client.end(stream.topic, "stopped");
    wake(stopped.out);
    await stopped.writing;
    assert.equal(stopped.stops, 1);
  });
}

test("a plain writer never completes the attempt that replaced it", async () => {
  const noticed = newStream(), plain = await attempt(noticed.id, { restart: false });
  await store(noticed.topic, [restart]);
  await plain.writing;
  assertLogged(/another attempt/);
  assert.deepEqual([plain.canceled, await context().hasExistingStream(noticed.id)], [true, true]);
  assert.equal((await drain(plain.stream)).error, "stream_restarted");
});

for (const [action, wake] of [["end", (out) => out.close()], ["failure", (out) => out.error(new Error("the model failed"))]]) {
  test(`the ${action} of a frozen plain writer leaves its successor's topic open`, async () => {
    const stream = newStream(), frozen = await deafAttempt(stream, { restart: false });
    await store(stream.topic, [restart, { data: "half" }]);
    wake(frozen.out);
    await frozen.writing;
    assert.deepEqual((await stored(stream.topic)).slice(1), ["old", "restart", "half"]);
    assertLogged(...action === "failure" ? [/the model failed/] : [], /another attempt/);
  });
}

test("a plain writer completes a topic that has another publisher's event", async () => {
  const stream = newStream(), plain = await deafAttempt(stream, { restart: false });
  await client.publish(stream.topic, "search", { type: "tool_call" });
  plain.out.close();
  await plain.writing;
  assert.deepEqual((await stored(stream.topic)).slice(1), ["old", "search", "complete"]);
});

test("a plain writer does not complete a new topic of the same name", async () => {
  const stream = newStream(), plain = await deafAttempt(stream, { restart: false });
  await client.request("/v1/topics/" + stream.topic, { method: "DELETE" });
  await store(stream.topic, [{ type: "start" }, { data: "Do " }, { data: "delete" }]);
  plain.out.close();
  await plain.writing;
  assertLogged(/was deleted/);
  assert.deepEqual(await follow(stream.topic).ended(), { text: "Do delete", error: "stream_failed" });
});

test("a plain writer fails a topic that was deleted after its last chunk", async () => {
  const stream = newStream(), plain = await deafAttempt(stream, { restart: false });
  await client.request("/v1/topics/" + stream.topic, { method: "DELETE" });
  plain.out.close();
  await plain.writing;
  assertLogged(/was deleted/);
  assert.deepEqual(await stored(stream.topic), ["failed"]);
});

test("a plain writer completes a topic whose events have expired, with another publisher's", async () => {
  const stream = newStream(), plain = await deafAttempt(stream, { restart: false });
  await client.publish(stream.topic, "search", { type: "tool_call" });
  await client.request("/v1/policies/" + stream.topic, { method: "PUT", body: JSON.stringify({ max_age: "1s" }), headers: { "Content-Type": "application/json" } });
  await until(async () => (await stored(stream.topic)).length === 0);
  await client.request("/v1/policies/" + stream.topic, { method: "DELETE" });
  plain.out.close();
  await plain.writing;
  assert.equal((await stored(stream.topic)).at(-1), "complete");
});

test("a plain writer that cannot look for a restart fails a topic that has one", async () => {
  const stream = newStream(), blind = intercepted((to, init) => (init.method ? undefined : Response.json({ code: "forbidden", detail: "no" }, { status: 403 })));
  const plain = await attempt(stream.id, { client: blind, restart: false });
  await store(stream.topic, [restart, { data: "half" }]);
  plain.out.close();
  await plain.writing;
  assert.equal((await stored(stream.topic)).at(-1), "failed");
  logged.length = 0; // the refusals
});

test("a foreign event fails the attempt", async () => {
  const stream = newStream(), first = await deafAttempt(stream), outcome = drain(first.stream);
  await client.publish(stream.topic, { name: "search" }, { type: "tool_call" });
  first.out.close();
  assert.equal((await outcome).error, "stream_failed");
});

test("a frozen writer does not complete a new topic in which it has stored a chunk", async () => {
  const stream = newStream(), frozen = await deafAttempt(stream);
  await client.request("/v1/topics/" + stream.topic, { method: "DELETE" });
  await store(stream.topic, [restart, { data: "new" }]);
  frozen.out.enqueue("late");
  frozen.out.close();
  await frozen.writing;
  assert.equal(await context().hasExistingStream(stream.id), true);
  assertLogged(/was deleted/);
});

test("a stop finishes an attempt, and an end with failed fails it", async () => {
  for (const [outcome, error, stops] of [["stopped", null, 1], ["failed", "stream_failed", 0]]) {
    const { id, topic } = newStream(), first = await attempt(id), reader = first.stream.getReader(), reading = reader.read().then(() => null, (err) => err.code);
    await client.end(topic, outcome);
    await first.writing;
    assert.deepEqual([await reading, first.stops, first.canceled], [error, stops, true]);
  }
});

test("a repeated job does not call its model after the stream has ended", async () => {
  for (const [outcome, want, wantStops] of [["complete", null, 0], ["stopped", null, 1], ["failed", "stream_exists", 0]]) {
    const { id, topic } = newStream(), stops = [];
    await store(topic, [restart, { data: "old" }, { end: true, data: outcome }]);
    const got = await context({ restart: true, onStop: () => stops.push(id) }).createNewResumableStream(id, assert.fail).catch((err) => err.code);
    assert.deepEqual([got, stops.length], [want, wantStops]);
  }
});

test("resumableStream resumes a running attempt instead of replacing it", async () => {
  const { id } = newStream(), first = await attempt(id);
  const resumed = await context({ restart: true }).resumableStream(id, assert.fail);
  first.out.enqueue("one");
  first.out.close();
  assert.deepEqual(await drain(resumed), { text: "one", error: null });
  assert.deepEqual(await drain(context({ restart: true }).resumableStream(id, assert.fail)), { text: "one", error: null });
});

test("every request may lose its first response", async () => {
  const { id, topic } = newStream(), sent = new Set(), text = "☀😀".repeat(6000);
  const lossy = intercepted(async (to, init) => {
    if (!init.method || sent.has(to)) return;
    sent.add(to);
    await fetch(to, init);
    throw new Error("connection reset");
  });
  const first = await attempt(id, { client: lossy });
  first.out.enqueue(text);
  first.out.close();
  await first.writing;
  assert.deepEqual([await drain(first.stream), first.stops], [{ text, error: null }, 0]);
  assert.equal((await stored(topic)).length, 5);
});

test("a writer joins chunks, and stops reading while its requests hang", async () => {
  const joined = newStream(), words = Array.from({ length: 1000 }, (_, i) => `w${i} `);
  assert.deepEqual(await drain(write(joined.id, words)), { text: words.join(""), error: null });
  assert((await stored(joined.topic)).length < 10);

  let pulled = 0, refuse;
  const refusal = new Promise((resolve) => { refuse = resolve; });
  const stuck = intercepted((to, init) => (init.method && !to.includes("type=start") ? refusal : undefined));
  const endless = () => new ReadableStream({ pull: (out) => out.enqueue(String(++pulled).padEnd(1000)) });
  const outcome = drain(await context({ restart: true, client: stuck }).createNewResumableStream(newStream().id, endless));
  await until(() => pulled > 60);
  refuse(Response.json({ code: "payload_too_large", detail: "no" }, { status: 413 }));
  assert.equal((await outcome).error, "payload_too_large");
  assert(pulled < 80, `the writer buffered ${pulled} chunks`);
});
