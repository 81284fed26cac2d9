// What the client waits for, and for how long: earlier subscriptions, tokens and callbacks. The network and the clock are fakes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LiveState } from "@pushd/client/live-state";
import { TRANSPORTS, never, outcome, start } from "./model-client.mjs";
import { newToken } from "./model-node.mjs";
import { delay } from "./virtual-time.mjs";

for (const via of TRANSPORTS) {
  test(`${via}: each of 150 subscriptions gets the publish after it, also to a busy topic`, async (t) => {
    const { client, node, pass, watch } = start(t), subscriptions = [];
    for (let n = 0; n < 150; n++) {
      subscriptions.push(watch(`t${n}`, { via }));
      if (n % 10) client.publish(`t${n}`, n);
      else client.publishBatch([{ topic: `t${n}`, data: n }]);
      if (n % 120 === 0) await pass(90);
    }
    for (let n = 0; n < 5; n++) {
      client.publish("busy", -1);
      subscriptions.push(watch("busy", { via }));
      client.publish("busy", 150 + n);
    }
    await pass(5000);
    subscriptions.forEach(({ log }, n) => assert(log.includes(n), `subscription ${n} got ${log}`));
    assert.deepEqual(node.topic("busy").events.map(({ data }) => data), [150, 151, 152, 153, 154].flatMap((n) => [-1, n]));
  });

  test(`${via}: a publish stays behind a subscription that waits for its first token, a fresh one or a better one`, async (t) => {
    const { client, pass, watch } = start(t, { getToken: () => delay(20000).then(() => newToken()) });
    const slow = watch("a", { via });
    client.publish("a", 1);
    await pass(25000);
    slow.close();
    client.token = newToken(-1);
    const expired = watch("b", { via });
    client.publish("b", 3);
    await pass(25000);
    client.getToken = () => newToken() + ".admin";
    const renewing = watch("secret", { via });
    client.publish("secret", 2);
    await pass(5000);
    assert.deepEqual([slow.log, expired.log, renewing.log], [[1], [3], [2]]);
  });

  test(`${via}: a publish does not wait for a subscription that is refused or closed, or whose handler awaits it`, async (t) => {
    const { client, node, pass, watch } = start(t);
    node.store("old", 0);
    watch("old", { via, after: "earliest", onEvent: () => client.publish("a", 1) });
    await pass(1000);
    assert.equal(node.topic("a").events.length, 1);
    watch("secret", { via });
    const closed = watch("b", { via }), published = outcome(client.publish("a", 2));
    closed.close();
    await pass(1500);
    assert.equal(published.result?.offset, 2);
  });

  test(`${via}: a sign-in that takes minutes is used`, async (t) => {
    let signIn;
    const first = [new Promise((resolve) => { signIn = resolve; })];
    const { client, node, pass, watch } = start(t, { getToken: () => first.pop() ?? never() }), subscription = watch("a", { via, after: "earliest" });
    await pass(31000);
    assert.deepEqual([subscription.log, client.connectionState], [["no_token"], "reconnecting"]);
    await pass(300000);
    signIn(newToken());
    node.store("a", 1);
    await pass(11000);
    assert.deepEqual([subscription.log.at(-1), client.connectionState], [1, "open"]);
  });

  test(`${via}: a missing permission is temporary while getToken fails`, async (t) => {
    const { client, pass, watch } = start(t, { token: newToken(), getToken: never }), subscription = watch("secret", { via });
    await pass(31000);
    client.getToken = () => newToken() + ".admin";
    await pass(45000);
    assert.deepEqual([subscription.log[0], subscription.state], ["no_token", "open"]);
  });

  test(`${via}: close() ends the waits for a token and for a handler`, async (t) => {
    const { client, node, pass, watch } = start(t);
    node.store("a", 1);
    const stuck = watch("a", { via, after: "earliest", onEvent: never });
    const looping = client.subscribe("a", { via, after: "earliest" });
    looping[Symbol.asyncIterator]().next();
    await pass(1000);
    client.getToken = never;
    client.token = "";
    const done = outcome(watch("b", { via }).done), earlier = outcome(client.publish("c", 1));
    await pass(1000);
    client.close();
    client.getToken = () => newToken();
    const later = outcome(client.publish("c", 2));
    await pass(200);
    assert.deepEqual([done.result, later.result?.offset], [true, 1]);
    await pass(5000);
    assert.deepEqual([earlier.error?.code, stuck.state, looping.state, client.connectionState], ["no_token", "closed", "closed", "closed"]);
  });

  test(`${via}: a handler that hangs does not hide the failure of a shared connection`, async (t) => {
    const { client, network, node, pass, watch } = start(t), stuck = watch("a", { via, onEvent: never });
    watch("b", { via });
    await pass(1000);
    node.store("a", 1);
    await pass(3000);
    network.setFault("silence");
    await pass(33000);
    assert.deepEqual([stuck.state, client.connectionState], ["connecting", "reconnecting"]);
  });
}

test("a shared stream that dies while its successor waits for a token is reported", async (t) => {
  const { client, network, pass, watch } = start(t), [first] = ["a", "b"].map((topic) => watch(topic, { via: "sse" }));
  await pass(1000);
  network.setFault("silence");
  await pass(20000);
  client.getToken = never;
  client.token = "";
  watch("c", { via: "sse" });
  await pass(10000);
  assert.deepEqual([first.state, client.connectionState], ["connecting", "reconnecting"]);
});

test("a subscription that never opens delays publishes once, by timeoutMs", async (t) => {
  const { client, pass, watch } = start(t, { WebSocket: class { close() {} } });
  watch("a", { via: "ws" });
  const first = outcome(client.publish("b", 1));
  await pass(4900);
  assert.deepEqual(first, {});
  await pass(200);
  const second = outcome(client.publish("b", 2));
  await pass(100);
  assert.deepEqual([first.result?.offset, second.result?.offset], [1, 2]);
});

test("a publish stays behind a subscription that falls back from a blocked WebSocket", async (t) => {
  const { client, network, pass, watch } = start(t);
  network.setFault("no WebSockets");
  const subscription = watch("a");
  client.publish("a", 1);
  await pass(1000);
  assert.deepEqual([subscription.via, subscription.log], ["sse", ["unreachable", 1]]);
});

test("a late token does not replace a newer one, or reach the next user", async (t) => {
  for (const supersede of [(client) => client.refreshToken("newer"), (client) => client.refreshToken(), (client) => client.close()]) {
    await t.test(String(supersede), async (t) => {
      const { client, pass } = start(t, { getToken: () => delay(60000).then(() => "late") }), overdue = outcome(client.refreshToken());
      await pass(31000);
      assert.deepEqual([overdue.error?.code, overdue.error?.temporary], ["no_token", true]);
      client.getToken = () => "newer";
      await supersede(client);
      await pass(60000);
      assert.notEqual(client.token, "late");
    });
  }
});

test("a token that the application sets ends the wait for getToken", async (t) => {
  const { client, pass } = start(t, { getToken: never }), waiting = outcome(client.publish("a", 1));
  await pass(1000);
  const refreshed = outcome(client.refreshToken(newToken()));
  await pass(200);
  assert.deepEqual([refreshed.result, waiting.result?.offset], [true, 1]);
});

test("a signal ends the wait for a token", async (t) => {
  const getToken = t.mock.fn(never), { client, pass } = start(t, { getToken }), aborter = new AbortController(), { signal } = aborter;
  const worker = outcome(client.consume("jobs", () => {}, { signal }).done);
  while (!getToken.mock.callCount()) await pass(0); // the worker's module loads in real time
  const calls = [client.history("a", { signal }), client.presence("a", { signal }), client.request("/v1/cluster", { signal }), client.publish("a", 1, { signal })].map(outcome);
  await pass(1000);
  aborter.abort("unwanted");
  await pass(1000);
  assert.deepEqual([...calls.map(({ error }) => error), worker.result], [...calls.map(() => "unwanted"), true]);
});

test("only a web page, or text that no header can carry, is a failure of getToken", async (t) => {
  const { client, node, pass } = start(t), good = newToken();
  const results = [[`\ufeff${good}\r\n`, undefined], ["<token>", "bad_token"], [`{"token":"${good}"}`, "bad_token"], ["<!doctype html>", "no_token"], ["<p>Sign in</p>", "no_token"],
    ["Sign\nin", "no_token"], ["登录", "no_token"], ["x".repeat(60000), "no_token"]];
  for (const [text, code] of results) {
    client.close();
    client.getToken = () => text;
    node.tokens.length = 0;
    const published = outcome(client.publish("a", 1, { tries: 1 }));
    await pass(1000);
    assert.deepEqual([text, published.error?.code, published.error?.temporary === true, node.tokens.length === 0], [text, code, code === "no_token", code === "no_token"]);
    if (code === "no_token") assert.equal(client.token, "");
  }
});

test("a failure of getToken does not hide that a later attempt may have stored the event", async (t) => {
  const failures = ["down", "down"], getToken = () => (failures.pop() ? Promise.reject(new Error("down")) : newToken());
  const { client, network, pass } = start(t, { getToken });
  network.setFault("silence");
  const published = outcome(client.publish("a", 1));
  await pass(120000);
  assert.equal(published.error?.code, "unreachable");
});

test("LiveState repeats a load that hangs, uses a late one, and survives an onChange that rejects", async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const { client, node, pass } = start(t), reduce = (sum, { data }) => sum + data, onChange = () => Promise.reject(new Error("failed"));
  const lives = [[never, () => 10], [() => delay(70000).then(() => 20), never]].map((loads) => new LiveState(client, "a", { load: () => loads.shift()(), reduce, onChange }));
  await pass(1000);
  node.store("a", 1);
  await pass(35000);
  assert.deepEqual(lives.map(({ snapshot }) => [snapshot.state, !!snapshot.error]), [[11, false], [undefined, true]]);
  await pass(35000);
  assert.deepEqual(lives[1].snapshot, { state: 21, status: "live", error: undefined });
  assert(logged.mock.callCount() > 0);
});

test("publishes between subscriptions still share requests, and keep their order", async (t) => {
  const { client, network, node, pass, watch } = start(t);
  let requests = 0;
  globalThis.fetch = (url, init) => {
    if (init.method === "POST") requests++;
    return network.fetch(url, init);
  };
  const numbers = [...Array(90).keys()], results = [];
  for (const n of numbers) {
    watch(`reply.${n}`, { via: "ws" });
    results.push(outcome(client.publish("jobs", n)));
  }
  await pass(1000); // a round trip for each would take longer
  assert.deepEqual(node.topic("jobs").events.map(({ data }) => data), numbers);
  assert(results.every(({ result }) => result) && requests < 10, `${requests} requests`);
});

test("a denied request fails at once and permanently when getToken fails too", async (t) => {
  const { client, pass } = start(t, { token: newToken(), getToken: () => Promise.reject(new Error("down")) });
  const { fetch } = globalThis;
  globalThis.fetch = (url, init) => (init.method === "POST" ? Promise.resolve(Response.json({ code: "forbidden", status: 403, detail: "no" }, { status: 403 })) : fetch(url, init));
  const denied = outcome(client.publish("secret", 1));
  await pass(100);
  assert.deepEqual([denied.error?.code, denied.error?.temporary], ["forbidden", false]);
});

for (const via of TRANSPORTS) {
  for (const [name, first] of [["hangs", never], ["is late", () => delay(40000).then(() => newToken())], ["throws", () => Promise.reject(new Error("down"))]]) {
    test(`${via}: a publish stays behind a subscription if the first getToken ${name}`, async (t) => {
      let calls = 0;
      const { client, pass, watch } = start(t, { getToken: () => (calls++ ? (name === "is late" ? never() : newToken()) : first()) });
      const [a, b] = [watch("a", { via }), watch("b", { via })];
      client.publish("a", 1);
      client.publishBatch([{ topic: "b", data: 2 }]);
      await pass(60000);
      assert.deepEqual([a.log.at(-1), b.log.at(-1)], [1, 2]);
    });
  }
}
