// What a worker tells a node about its failures. The options in fake time are tested in edge/js_consume_test.go.
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertLogged, client, until } from "./fixture.mjs";

const get = async (path) => (await client.request("/v1/consumers/" + path)).json();

test("a handler's error and its timeout reach the dead letters", async () => {
  await client.request("/v1/consumers/cards", { method: "PUT", body: '{"topics":["cards"],"max_attempts":2}', tries: 10 });
  for (const job of ["declined", "long", "hangs"]) await client.publish("cards", job);
  const last = [], worker = client.consume("cards", ({ data, attempt, max_attempts }) => {
    if (attempt === max_attempts) last.push(data);
    if (data === "hangs") return new Promise(() => {});
    throw Object.assign(new Error(data === "long" ? "\ud800" + "☀".repeat(1000) : "card declined"), { retryDelayMs: 0 });
  }, { timeout: "50ms", worker: "billing-1", onError() {} });
  await until(async () => (await get("cards/dead-letters")).events.length === 3);
  await worker.close();
  const errors = Object.fromEntries((await get("cards/dead-letters")).events.map(({ data, headers }) => [data, headers["pushd-dead-error"]]));
  assert.match(errors.declined, /card declined/);
  assert.match(errors.long, /☀{300}/);
  assert.match(errors.hangs, /timed out after 50 ms/);
  assert.deepEqual(last.sort(), ["declined", "hangs", "long"]);
});

test("a timeout that seems to be in seconds is refused", async () => {
  for (const timeout of [30, "30", 999]) await assert.rejects(async () => client.consume("cards", () => {}, { timeout }).done, /TypeError: consume: timeout must be .*"30s"/);
});

test("an error's retryAfter gets a warning", async () => {
  await client.request("/v1/consumers/busy", { method: "PUT", body: '{"topics":["busy"],"max_attempts":1}', tries: 10 });
  await client.publish("busy", 1);
  const worker = client.consume("busy", () => { throw Object.assign(new Error("busy"), { retryAfter: 30 }); }, { onError() {} });
  await until(async () => (await get("busy/dead-letters")).events.length === 1);
  await worker.close();
  assertLogged(/retryAfter is ignored; set retryDelayMs/);
});
