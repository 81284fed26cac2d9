// Arguments of the client and of LiveState that must be read as meant, or refused.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, escapeSegment } from "@pushd/client";
import { LiveState, preload } from "@pushd/client/live-state";
import { assertLogged, client, logged, stored, until, url } from "./fixture.mjs";

const publishers = { one: (topic, options) => client.publish(topic, 1, options), batch: (topic, options) => client.publishBatch([{ topic, data: 1, ...options }]) };

test("the other spellings of id store an event once", async () => {
  for (const [topic, publish] of Object.entries(publishers)) {
    for (const name of ["id", "idempotencyKey", "event_id", "eventId", "Idempotency-Key"]) await publish(topic, { [name]: "k" });
    assert.deepEqual(await stored(topic), [1]);
    assertLogged(/eventId is spelled id/, /Idempotency-Key is spelled id/);
  }
});

test("a publish that would be misread stores nothing", async () => {
  for (const publish of Object.values(publishers)) {
    for (const [options, advice] of [
      [{ cron: "0 * * * *" }, /do not recur/], [{ delayMs: 5 }, /delay or publishAt/], [{ run_at: new Date() }, /delay or publishAt/],
      [{ jobId: "a" }, /use id/], [{ expectedOffset: 1 }, /use ifMatch/], [{ ephemeral: true }, /ack/], [{ id: {} }, /id must be/], [{ id: NaN }, /id must be/],
      [{ type: false }, /type must be/], [{ ifMatch: null }, /ifMatch must be/], [{ headers: "a=b" }, /headers must be/], [{ headers: { user: { id: 1 } } }, /headers\.user must be/],
    ]) await assert.rejects(publish("misread", options), { name: "TypeError", message: advice });
  }
  for (const topic of [undefined, null, NaN, { topic: "misread" }]) await assert.rejects(client.publish(topic, 1), /TypeError: publish: topic must be/);
  await assert.rejects(client.publish("misread", 1, "created"), /options must be an object/);
  await assert.rejects(client.request("/v1/topics/misread/events", { method: "POST", body: { a: 1 } }), /JSON.stringify/);
  assert.deepEqual(await stored(["misread", "undefined", "null", "NaN"]), []);
  assert.throws(() => escapeSegment(NaN), TypeError);
});

test("a subscription that would be misread is refused", async () => {
  assert.throws(() => client.subscribe("a", () => {}), /TypeError.*onEvent/);
  assert.throws(() => client.subscribe("a", "b"), /options must be an object/);
  assert.throws(() => client.subscribe(["a", undefined]), /topics must be/);
  for (const [options, advice] of [
    [{ onMessage() {} }, /use onEvent/], [{ since: "earliest" }, /use after/], [{ fromBeginning: true }, /use after/], [{ queue: "q" }, /consume/],
    [{ types: false }, /types must be/], [{ after: new Date(NaN) }, /invalid Date/], [{ onEvent: Promise.resolve() }, /a Promise/], [{ presence: { status: new Map([[1, 2]]) } }, /presence\.status/],
  ]) assert.throws(() => client.subscribe("a", options), { name: "TypeError", message: advice });
  await assert.rejects(client.history("a", { reverse: true }), /before: "latest"/);
  assert.throws(() => new Client(url), /such as \{ url/);
  assert.throws(() => new Client({ url, token: () => "a" }), /getToken/);
  await assert.rejects(new Client({ url, getToken: () => ({ token: "a" }) }).publish("a", 1), { code: "no_token", temporary: false, message: /as a string/ });
});

test("a database row is published with its other columns", async () => {
  const columns = { job_id: 7, priority: 1, expires_at: "2030-01-01", ttl: 60, expected_delivery: "Monday" };
  for (const [id, publish] of Object.entries(publishers)) {
    await publish("rows", { id, ...columns });
    assertLogged(...Object.keys(columns).map((name) => new RegExp(`unknown option "${name}"`)));
  }
  await client.publish("rows", 1, false);
  assert.equal((await stored("rows")).length, 3);
});

test("what a released application passes keeps working", async () => {
  class RowID { toString() { return "row-1"; } }
  const lax = new Client({ url: [new URL(url), undefined], token: null, getToken: false, timeoutMs: "30000", pingMs: NaN, debug: true });
  assertLogged(/unknown option "debug"/, /pingMs must be/);
  await lax.publish(7, "a", { id: new RowID(), type: null, headers: { on: true, none: null }, tries: 0, delay: 0 });
  const [event] = (await lax.history(7, { limit: "1", after: null })).events;
  assert.deepEqual([event.id, event.headers], ["row-1", { on: "true" }]);
  let count;
  lax.subscribe(7, { after: "earliest", onState: false, total: 0, onEvent() { count = ++this.total; } });
  await until(() => count === 1);
  assertLogged(/unknown option "total"/);
  assert.deepEqual(["a.b"].map(escapeSegment), ["a~2Eb"]);
  lax.close();
});

test("undefined, Infinity and durations are valid time limits", async () => {
  for (const limit of [undefined, Infinity, "30s"]) {
    const patient = new Client({ url, timeoutMs: limit, pingMs: limit, climbMs: limit }), got = [];
    const { id } = await patient.publish("limits", 1);
    for (const via of ["ws", "sse", "longpoll", "poll"]) patient.subscribe("limits", { via, after: -1, pollMs: limit, onEvent: (event) => got.push(event.id), onError: console.error });
    await until(() => got.length === 4);
    assert.deepEqual(got, [id, id, id, id]);
    patient.close();
  }
  for (const timeoutMs of [0, -1, NaN, "soon"]) assert.throws(() => new Client({ url, timeoutMs }), /timeoutMs must be/);
});

test("a signal closes a subscription, and request sends a Headers", async () => {
  const stop = new AbortController(), subscription = client.subscribe("a", { signal: stop.signal });
  stop.abort();
  assert.deepEqual([subscription.closed, client.subscribe("a", { signal: stop.signal }).closed], [true, true]);
  await new Client({ url, token: "t", fetch: async (_, { headers }) => (logged.push(Object.keys(headers).join()), new Response()) }).request("/", { headers: new Headers({ a: "b" }) });
  assertLogged(/^a,Authorization$/);
});

test("a reduce that returns no state is named, and the state is loaded again", async () => {
  for (const reduce of [() => {}, async () => 0]) {
    let loads = 0;
    const states = [], live = new LiveState(client, "reduced", { load: () => ++loads, reduce, onChange: ({ state }) => states.push(state) });
    await until(() => loads === 1);
    await client.publish("reduced", 1);
    await until(() => live.snapshot.state === 2);
    assert.deepEqual(states, [1, 1, 2]);
    assertLogged(/reduce returned/);
    live.close();
  }
});

test("LiveState continues from a preloaded state", async () => {
  await client.publish("few", "before");
  const initial = await preload(client, "few", async () => (await client.publish("few", "during"), ["loaded"]));
  const start = (from) => new LiveState(client, "few", { initial: from, load: () => ["again"], reduce: (list, { data }) => [...list, data] });
  const live = start(JSON.parse(JSON.stringify(initial)));
  assert.deepEqual(live.snapshot, { state: ["loaded"], status: "live", error: undefined });
  await client.publish("few", "after");
  await until(() => live.snapshot.state.join() === "loaded,during,after");
  live.close();

  await client.request("/v1/policies/few", { method: "PUT", body: '{"max_events":1}' });
  await until(async () => (await stored("few")).length === 1);
  for (const late of [start(initial), start({ state: [], cursor: "damaged" })]) await until(() => late.snapshot.state.join() === "again");
  assertLogged(/initial cursor was refused with bad_cursor/);
  for (const bad of [["loaded"], { state: 1 }, { cursor: initial.cursor }, { state: 1, cursor: "latest" }, Promise.resolve(initial)]) assert.throws(() => start(bad), /TypeError: LiveState: initial/);
});

test("a payload in place of the options is named as the likely cause", async () => {
  await client.publish("pusher", "created", { id: "job1", format: "csv" });
  await client.publish("pusher", { id: "job1" }, { format: "csv" });
  assertLogged(/unknown option "format".*publish\(topic, data, \{ type \}\)/, /unknown option "format".*signal$/);
});

test("a nested value that JSON changes is stored with one warning", async () => {
  for (const publish of [(data) => client.publish("lossy", data), (data) => client.publishBatch([{ topic: "lossy", data }])]) await publish({ a: NaN, e: new Error("x") });
  assert.deepEqual(await stored("lossy"), [{ a: null, e: {} }, { a: null, e: {} }]);
  assertLogged(/NaN, which becomes null/, /message of an Error/);
});

test("a load that returns a Response is an error", async () => {
  const load = async () => new Response("[]"), want = /TypeError: \w+: load returned a Response/;
  await assert.rejects(preload(client, "unread", load), want);
  const live = new LiveState(client, "unread", { load, reduce: (state) => state });
  await until(() => live.snapshot.status !== "loading");
  assert.deepEqual([live.snapshot.status, live.snapshot.state], ["closed", undefined]);
  assert.match(String(live.snapshot.error), want);
  assertLogged(want);
});

test("a member without an id joins on every transport, and keeps its id when it falls back or reconnects", async () => {
  class Blocked extends WebSocket {
    constructor(address, protocols) { super(String(address).replace("/v1/events", "/blocked"), protocols); }
  }
  const blocked = new Client({ url, WebSocket: Blocked });
  for (const via of ["ws", "sse", "longpoll", "poll", undefined]) {
    const topic = `guests.${via}`, members = async () => (await client.presence(topic)).members ?? [];
    const subscription = (via ? client : blocked).subscribe(topic, { via, presence: {}, onError() {} });
    await until(() => subscription.state !== "connecting");
    assert.deepEqual([subscription.error, subscription.via], [undefined, via ?? "sse"]);
    await until(async () => (await members()).length > 0);
    const [{ id }] = await members();
    subscription.setStatus("back"); // over HTTP, with a new request
    await until(async () => (await members()).some((member) => member.status === "back"));
    assert.deepEqual((await members()).map((member) => member.id), [id], topic);
  }
  blocked.close();
});

test("the status that was set last wins after a reconnect", () => Promise.all(["ws", "sse", "longpoll", "poll"].map(async (via) => {
  const topic = `tabs.${via}`, member = async () => (await client.presence(topic)).members?.[0];
  const join = (status) => client.subscribe(topic, { via, pollMs: 50, presence: { member: "ann", status } });
  const hidden = join("away");
  await until(async () => (await member())?.status === "away");
  const { options, statusAge } = hidden;
  hidden.statusAge = () => statusAge() + 60000; // it was set long before the other tab's
  join("here");
  await until(async () => (await member()).status === "here");
  options.presence.info = "back"; // shows when the next join has arrived
  hidden.reopen();
  await until(async () => (await member()).info === "back");
  assert.equal((await member()).status, "here", via);
  hidden.setStatus("busy");
  await until(async () => (await member()).status === "busy");
})));
