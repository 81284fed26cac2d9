// Each object of the client, used through Vue's reactive proxy. Alpine has the same proxies.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Members } from "@pushd/client";
import { LiveState } from "@pushd/client/live-state";
import { createResumableStreamContext } from "@pushd/client/server";
import { computed, reactive, toRaw } from "vue";
import WebSocket from "ws";
import { stored, until, url } from "./fixture.mjs";

/** @param {import("node:test").TestContext} t @param {import("@pushd/client").ClientOptions} [options] @returns {Client} */
function reactiveClient(t, options) {
  const client = reactive(new Client({ url, WebSocket, getToken: () => "", ...options }));
  t.after(() => client.close());
  return client;
}

/** Visits what Alpine visits in a component's initial data: enumerable properties, but not arrays. */
function walk(object, path, above = []) {
  assert.ok(!above.includes(object), `${path} is a cycle`);
  for (const [key, value] of Object.entries(object)) {
    if (value && typeof value === "object" && !Array.isArray(value)) walk(value, `${path}.${key}`, [...above, object]);
  }
}

for (const [name, socket] of [["with", WebSocket], ["without", undefined]]) {
  test(`${name} WebSockets, a client and what it has just made can be Alpine's initial data`, (t) => {
    const client = new Client({ url, WebSocket: socket });
    t.after(() => client.close());
    const live = new LiveState(client, "initial", { load: () => 0, reduce: (state) => state });
    t.after(() => live.close());
    walk({ client, live, subscription: client.subscribe("initial"), members: new Members() }, "data");
  });
}

for (const via of ["ws", "sse", "longpoll", "poll"]) {
  test(`${via}: subscriptions receive after another one joins, a new token and a new sign-in`, async (t) => {
    const client = reactiveClient(t), banner = computed(() => client.connectionState);
    for (const signIn of [1, 2]) {
      const topics = ["a", "b", "c"].map((name) => `${name}.${via}.${signIn}`), received = [];
      const receives = async (topic) => {
        await client.publish(topic, reactive({ list: [topic] }));
        await until(() => received.at(-1) === topic && banner.value === "open");
      };
      for (const topic of topics) {
        client.subscribe(reactive([topic]), reactive({ via, pollMs: 20, onEvent: ({ data }) => received.push(data.list[0]) }));
        await receives(topic);
      }
      await client.refreshToken();
      await receives(topics[0]);
      assert.deepEqual(received, [...topics, topics[0]]);
      client.close();
      await until(() => banner.value === "closed");
    }
  });

  for (const [name, view] of [["a reactive", reactive], ["a plain", toRaw]]) {
    test(`${via}: a reactive subscription of ${name} client changes its status, and is iterated`, async (t) => {
      const client = view(reactiveClient(t)), topic = `room.${via}.${view.name}`, members = reactive(new Members());
      const status = computed(() => members.get("ann")?.status);
      client.subscribe(topic, { via: "ws", presence: { watch: true }, onPresence: (change) => members.take(change) });
      const subscription = reactive(client.subscribe(topic, { via, pollMs: 20, presence: { member: "ann", status: "idle" } }));
      await until(() => status.value === "idle" && subscription.state === "open");
      subscription.setStatus("typing");
      await until(() => status.value === "typing");
      await client.publish(topic, "hello");
      await client.end(topic, "bye");
      const received = [];
      for await (const { data } of subscription) received.push(data);
      assert.deepEqual([received, subscription.ended], [["hello", "bye"], true]);
    });
  }

  test(`${via}: LiveState follows, reloads and closes`, async (t) => {
    const client = reactiveClient(t), topic = `sum.${via}`, shown = reactive({});
    let loads = 0;
    const options = { via, pollMs: 20, load: () => ({ sum: 100 * ++loads }), reduce: ({ sum }, { data }) => ({ sum: sum + data }) };
    const live = reactive(new LiveState(client, topic, { ...options, onChange: (snapshot) => Object.assign(shown, snapshot) }));
    for (const sum of [100, 200]) {
      await until(() => shown.state?.sum === sum);
      await client.publish(topic, 1);
      await until(() => shown.state.sum === sum + 1);
      live.reload();
    }
    live.close();
    assert.equal(shown.status, "closed");
    await until(() => client.state === "closed");
  });
}

test("each sign-in gets its token, and a template sees it", async (t) => {
  const tokens = ["second", "first"], sent = [];
  const fetch = async (_, { headers }) => {
    sent.push(headers.Authorization);
    return Response.json({});
  };
  const client = reactiveClient(t, { fetch, getToken: () => tokens.pop() }), token = computed(() => client.token);
  const shown = [token.value];
  await client.publish("a", 1);
  shown.push(token.value);
  client.close();
  shown.push(token.value);
  await toRaw(client).publish("a", 2);
  assert.deepEqual([shown, sent], [["", "first", ""], ["Bearer first", "Bearer second"]]);
});

test("publishes keep their order, and leave nothing behind", async (t) => {
  const client = reactiveClient(t), numbers = [...Array(50).keys()];
  await Promise.all(numbers.map((n) => (n % 7 ? client.publish("ordered", n) : client.publishBatch(reactive([{ topic: "ordered", data: n }])))));
  assert.deepEqual(await stored("ordered"), numbers);
  assert.equal(client.publisher.tails.size, 0);
});

test("a WebSocket class with private fields carries subscriptions and publishes", async (t) => {
  class PrivateSocket extends WebSocket {
    #sent = [];

    send(text) {
      this.#sent.push(text);
      super.send(text);
    }
  }
  const client = reactiveClient(t, { WebSocket: PrivateSocket }), received = [], errors = [];
  for (const topic of ["private.a", "private.b"]) {
    client.subscribe(topic, { via: "ws", onEvent: ({ data }) => received.push(data), onError: (err) => errors.push(err.message) });
    await client.publish(topic, topic);
  }
  await until(() => received.length === 2 || errors.length);
  assert.deepEqual([received, errors], [["private.a", "private.b"], []]);
});

test("a worker handles events until the client closes", async (t) => {
  const client = reactiveClient(t), handled = [];
  await client.request("/v1/consumers/reactive", reactive({ method: "PUT", headers: { "Content-Type": "application/json" }, body: '{"topics":["work"]}', tries: 20 }));
  const worker = reactive(client.consume("reactive", ({ data }) => handled.push(data), reactive({ concurrency: 2 })));
  await client.publish("work", 1);
  await until(() => handled.length);
  client.close();
  await worker.done;
  assert.deepEqual(handled, [1]);
});

test("resumable streams are written and read", async (t) => {
  const context = reactive(createResumableStreamContext(reactive({ client: reactiveClient(t, { WebSocket: undefined }) }))), chunks = [];
  for await (const chunk of await context.createNewResumableStream("reactive", () => ReadableStream.from(["a", "b"]))) chunks.push(chunk);
  assert.deepEqual(chunks, ["a", "b"]);
});
