import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { inspect } from "node:util";
import { PushdError } from "@pushd/client";
import { disablePush, enablePush } from "@pushd/client/push";
import { FakeBrowser, FakeNode, hold, keyOf, offline, problem } from "./push-fakes.mjs";

Math.random = () => 0; // no backoff

let browser, node;
beforeEach(() => { [browser, node] = [new FakeBrowser(), new FakeNode()]; });

const enable = (user, topics = user) => enablePush(node.client(user), topics, browser.registration);
const disable = (user) => disablePush(node.client(user), browser.registration);
const assertReaching = (...topics) => assert.deepEqual(node.reaching(browser), topics);
const assertCode = (promise, code, temporary = false) => assert.rejects(promise, (err) => {
  assert(err instanceof PushdError, err.stack);
  assert.deepEqual([err.code, err.temporary], [code, temporary]);
  assert.doesNotMatch(inspect(err), /secret-/);
  return true;
});

test("it registers one subscription for each topic", async () => {
  assert.deepEqual(await enable("ann", ["ann.b", "ann.a"]), ["ann.a", "ann.b"].map((topic) => ({ topic, id: "d1", service: "push.example" })));
  assertReaching("ann.a", "ann.b");
  assert.equal(browser.subscription.key, node.key);
});

test("a page load keeps the subscription, and restores a device that the server has lost", async () => {
  await enable("ann", ["ann.a", "ann.b"]);
  [node.devices, node.requests] = [[], []];
  await enable("ann", ["ann.b", "ann.a", "ann.b"]);
  assertReaching("ann.a", "ann.b");
  assert.deepEqual([browser.subscriptions, browser.prompts, node.requests], [1, 0, ["GET", "POST", "POST"]]);
});

test("it prompts before its first await", async () => {
  Notification.permission = "default";
  const enabled = enable("ann");
  assert.equal(browser.prompts, 1);
  await enabled;
  assertReaching("ann");
});

test("without the permission it sends nothing", async () => {
  for (const [permission, choice, message] of [["denied", "", /blocked/], ["default", "denied", /blocked/], ["default", "default", /click/]]) {
    [Notification.permission, browser.choice] = [permission, choice];
    await assert.rejects(enable("ann"), { code: "push_denied", temporary: false, message });
  }
  assert.deepEqual([browser.prompts, node.requests], [2, []]);
});

test("without a PushManager it cannot be enabled, and is already disabled", async () => {
  delete browser.registration.pushManager;
  delete globalThis.Notification;
  await assertCode(enable("ann"), "push_unsupported");
  await disable("ann");
});

test("invalid arguments leave the subscription alone", async () => {
  await enable("ann");
  for (const topics of [[], "", "ann.*", [undefined], null, Array.from({ length: 33 }, (_, i) => "ann." + i)]) await assert.rejects(enable("ann", topics), /^TypeError: enablePush: topics must be/);
  await assert.rejects(enablePush(node.client("ann"), "ann.a", Promise.resolve(browser.registration)), /registration must be .* but is a Promise/);
  await assert.rejects(disablePush(node.client("ann"), "ann", browser.registration), /^TypeError: disablePush: registration must be/);
  assertReaching("ann");
});

test("it waits for the worker's activation, and reports a failed installation", async () => {
  const install = (outcome) => Object.assign(browser.registration, {
    active: null,
    installing: { addEventListener: (_, changed) => setImmediate(() => changed(Object.assign(browser.registration, { installing: null, active: outcome }))) },
  });
  install(null);
  await assertCode(enable("ann"), "push_unsupported");
  install({});
  await enable("ann");
  assertReaching("ann");
});

for (const [name, change] of Object.entries({
  "the key has changed": () => (node.key = keyOf(7)),
  "the browser has dropped it": () => (browser.subscription = null),
})) {
  test(`it replaces the subscription and its device when ${name}`, async () => {
    await enable("ann");
    change();
    await enable("ann");
    assert.deepEqual([browser.subscription.key, node.devices.map(({ id }) => id)], [node.key, ["d2"]]);
  });
}

test("a topic that is left out stops", async () => {
  await enable("ann", ["ann.a", "ann.b"]);
  await enable("ann", "ann.a");
  assertReaching("ann.a");
  assert.equal(node.devices.length, 1);
});

for (const [name, change] of Object.entries({
  "with the record": () => {},
  "without the record": () => browser.storage.clear(),
  "with a damaged record": () => browser.storage.forEach((_, key) => browser.storage.set(key, '{"devices":[null]}')),
})) {
  test(`another user's login stops the previous user's messages, ${name}`, async () => {
    await enable("ann");
    change();
    await enable("bob");
    assertReaching("bob");
  });
}

test("the previous user's messages stop although pushd is unreachable", async () => {
  await enable("ann");
  node.fault = offline;
  await assertCode(enable("bob"), "unreachable", true);
  assert.equal(browser.subscription, null);
});

test("the previous user's messages stop although the storage is full", async () => {
  await enable("ann");
  localStorage.setItem = () => { throw new DOMException("full", "QuotaExceededError"); };
  await assert.rejects(enable("bob"), { name: "QuotaExceededError" });
  assert.equal(browser.subscription, null);
});

test("a subscription that cannot be ended is not given to the next user", async () => {
  await enable("ann");
  const { subscription } = browser, { unsubscribe } = subscription;
  subscription.unsubscribe = () => Promise.reject(new Error("cannot end " + subscription.endpoint));
  await assertCode(enable("bob"), "push_failed", true);
  assertReaching("ann");
  subscription.unsubscribe = unsubscribe;
  await enable("bob");
  assertReaching("bob");
});

test("an outage on a page load keeps the subscription", async () => {
  await enable("ann");
  node.fault = offline;
  await assertCode(enable("ann"), "unreachable", true);
  assertReaching("ann");
});

test("temporary errors are retried", async () => {
  node.fault = () => node.requests.length % 3 !== 0 && problem(503, "no_quorum");
  await enable("ann");
  assertReaching("ann");
});

test("a topic's failure names it without the endpoint, and leaves the others registered", async () => {
  node.fault = (_, path, body) => path.includes("ann.a") && problem(400, "bad_request", "invalid: " + body);
  await assertCode(enable("ann", ["ann.a", "ann.b"]), "bad_request");
  await assert.rejects(enable("ann", ["ann.a", "ann.b"]), /for ann\.a: invalid/);
  assertReaching("ann.b");
  assert.equal(browser.subscriptions, 1);
  await disable("ann");
  assert.deepEqual(node.devices, []);
});

test("tabs of one user share a subscription", async () => {
  await Promise.all([enable("ann"), enable("ann"), enable("ann")]);
  assertReaching("ann");
  assert.equal(browser.subscriptions, 1);
});

/** The steps at which a call can be overtaken. Each returns a hold. */
const steps = {
  "prompts": () => (Notification.permission = "default", hold(Notification, "requestPermission")),
  "fetches the key": () => hold(node, "serve"),
  "subscribes": () => hold(browser.registration.pushManager, "subscribe"),
  "registers": () => hold(node, "add"),
};

for (const [name, holdStep] of Object.entries(steps)) {
  test(`a logout wins against a call that ${name}, and does not wait for it`, async () => {
    const step = holdStep(), overtaken = assertCode(enable("ann"), "push_superseded");
    await step.reached;
    await disable("ann");
    step.release();
    await overtaken;
    assert.deepEqual([browser.subscription, node.devices], [null, []]);
  });

  test(`another user wins against a call that ${name}`, async () => {
    const step = holdStep(), overtaken = assertCode(enable("ann"), "push_superseded");
    await step.reached;
    const later = enable("bob");
    step.release();
    await Promise.all([overtaken, later]);
    assertReaching("bob");
    assert.equal(node.devices.length, 1);
  });
}

test("disablePush removes the devices, also if the client is closed at once", async () => {
  const tokens = ["ann", "bob"], client = node.client("", { getToken: () => tokens.shift() });
  await enablePush(client, ["ann.a", "ann.b"], browser.registration);
  const disabled = disablePush(client, browser.registration);
  client.close();
  await disabled;
  await disable("ann");
  assert.deepEqual([browser.subscription, node.devices, browser.storage.size], [null, [], 0]);
});

for (const [name, fault] of Object.entries({ "offline": offline, "with an expired token": () => problem(401, "token_expired") })) {
  test(`disablePush ends the subscription ${name}`, async () => {
    await enable("ann");
    node.fault = fault;
    await disable("ann");
    assert.equal(browser.subscription, null);
  });
}

test("disablePush does not depend on a getToken that hangs", async (t) => {
  await enable("ann");
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const disabled = disablePush(node.client("", { getToken: () => new Promise(() => {}) }), browser.registration);
  await new Promise(setImmediate);
  assert.equal(browser.subscription, null);
  t.mock.timers.tick(5000);
  await disabled;
});

test("disablePush removes the devices and fails if the browser keeps the subscription", async () => {
  await enable("ann");
  browser.subscription.unsubscribe = () => Promise.reject(new Error("busy"));
  await assertCode(disable("ann"), "push_failed", true);
  assert.deepEqual(node.devices, []);
});
