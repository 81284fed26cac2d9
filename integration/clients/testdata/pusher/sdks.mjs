// Runs unmodified Pusher SDKs against the address in the first argument; see pusher_sdk_test.go.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import Echo from "laravel-echo";
import library from "pusher-js";
import { api, browser, optionsFor, origin, pushd, webhooks } from "./backend.mjs";
import { recover } from "./pusher-recovery.js";

const Pusher = library.Pusher ?? library;
const connect = (user) => new Pusher("key", optionsFor(user));
const next = (emitter, name) => new Promise((resolve) => emitter.bind(name, resolve));
const subscribed = (channel) => until(channel.name, () => channel.subscribed && channel);
const native = async (path, init) => (await fetch(pushd + path, init)).json();

async function until(what, condition) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await sleep(20)) {
    const result = await condition();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${what}`);
}

function ask(request) {
  console.error(`${process.uptime().toFixed(1)} s: ${request}`);
  console.log(request);
  return once(process.stdin, "data");
}

async function channels() {
  const [ann, bob] = [connect("ann"), connect("bob")];
  for (const name of ["a;b,c", "private-a", "private-encrypted-a", "presence-a", "cache-a"]) {
    const first = [];
    for (const client of [ann, bob]) first.push(next(await subscribed(client.subscribe(name)), "e"));
    await api.trigger(name, "e", { to: "bøb" }, { socket_id: ann.connection.socket_id });
    await api.triggerBatch([{ channel: name, name: "e", data: { to: "all" } }]);
    assert.deepEqual(await Promise.all(first), [{ to: "all" }, { to: "bøb" }], name);
  }
  assert.deepEqual(await next(connect("cat").subscribe("cache-a"), "e"), { to: "all" });
  const get = async (path, params) => (await api.get({ path, params })).json();
  assert.deepEqual(await get("/channels", { filter_by_prefix: "a;b," }), { channels: { "a;b,c": {} } });
  assert.deepEqual(await get("/channels/presence-a", { info: "user_count,subscription_count" }), { occupied: true, user_count: 2, subscription_count: 2 });
  assert.deepEqual(await get("/channels/presence-a/users"), { users: [{ id: "ann" }, { id: "bob" }] });
}

async function users() {
  const [ann, bob] = [connect("ann"), recover(connect("bob b"))];
  const online = next(ann.user.watchlist, "online");
  ann.signin();
  bob.signin();
  assert.deepEqual((await online).user_ids, ["bob b"]);
  await until("the user's channel", () => bob.user.serverToUserChannel?.subscribed);
  bob.disconnect();
  await api.sendToUser("bob b", "note", { while: "offline" });
  bob.connect();
  assert.deepEqual(await next(bob.user, "note"), { while: "offline" });
  await api.terminateUserConnections("bob b");
  await until("the termination", () => bob.connection.state === "disconnected");
  for (const [id, argument] of [["a/b", "a/b"], ["gid://shop/1", "gid://shop/1"], ["a%b?", encodeURIComponent("a%b?")]]) {
    const member = connect(id);
    await subscribed(member.subscribe("presence-ids"));
    await api.terminateUserConnections(argument);
    await until(`the termination of ${id}`, () => member.connection.state === "disconnected");
  }
}

async function echo() {
  const [ann, bob] = ["ann", "bob"].map((user) => new Echo({ broadcaster: "pusher", Pusher, withoutInterceptors: true, ...optionsFor(user) }));
  const on = (channel, method, ...args) => new Promise((resolve) => channel[method](...args, resolve));
  assert.equal((await on(ann.private("denied"), "error")).status, 401);
  const room = ann.join("room");
  assert.deepEqual(await on(room, "here"), [{ name: "ann" }]);
  const seen = [on(room, "joining"), on(room, "listenForWhisper", "typing"), on(room, "listen", "OrderShipped")];
  await on(bob.join("room"), "here");
  bob.join("room").whisper("typing", { now: true });
  await api.trigger("presence-room", "App\\Events\\OrderShipped", { id: 1 });
  assert.deepEqual(await Promise.all(seen), [{ name: "bob" }, { now: true }, { id: 1 }]);
  for (const name of ["member_added", "client_event"]) {
    await until(name, () => webhooks.some((e) => e.name === name && e.channel === "presence-room" && e.user_id === "bob"));
  }
  bob.leave("room");
  assert.deepEqual(await on(room, "leaving"), { name: "bob" });
}

async function unsubscribeWhileOffline() {
  const client = recover(connect("ann"));
  await subscribed(client.subscribe("left"));
  client.disconnect();
  client.unsubscribe("left");
  await api.trigger("left", "e", "old");
  const first = next(client.subscribe("left"), "e");
  client.connect();
  await subscribed(client.channel("left"));
  await api.trigger("left", "e", "new");
  assert.equal(await first, "new");
}

async function cutBetweenCursorAndEvent() {
  const client = recover(connect("ann"));
  const received = [];
  (await subscribed(client.subscribe("cut"))).bind("e", (data) => received.push(data));
  client.connection.bind("message", function cut() {
    client.connection.unbind("message", cut);
    client.disconnect();
  });
  await api.trigger("cut", "e", "once");
  await until("the cut", () => client.connection.state === "disconnected");
  assert.deepEqual(received, []);
  client.connect();
  await api.trigger("cut", "e", "last");
  await until("the replay", () => received.includes("last"));
  assert.deepEqual(received, ["once", "last"]);
}

async function follow(client) {
  const follower = { client, received: [], reconnects: 0 };
  (await subscribed(client.subscribe("private-feed"))).bind("step", (n) => follower.received.push(n)).bind("end", () => (follower.done = true));
  client.connection.bind("connected", () => follower.reconnects++);
  client.signin();
  return follower;
}

// The browser's node is killed, and then the node of a client without the add-on is drained.
async function faults() {
  const stock = await follow(connect("stock"));
  const followers = await Promise.all([1, 2, 3, 4, 5, 6].map((n) => follow(recover(connect(`user${n}`)))));
  await ask(`open ${origin}/`);
  await until("the browser", () => browser.ready);
  const nodeOf = (user) => until(`${user}'s node`, async () => (await native(`/v1/connections?sub=${user}`)).connections?.[0]?.node);
  const acknowledged = [];
  let publishing = true;
  const publisher = (async () => {
    for (let n = 0; publishing && n < 990; n++, await sleep(20 + n / 5)) {
      await api.trigger("private-feed", "step", n).then(() => acknowledged.push(n), () => {});
      if (n % 10 === 0) followers[0].client.disconnect();
      if (n % 10 === 3) followers[0].client.connect();
    }
    followers[0].client.connect();
  })();
  const progress = (goal = acknowledged.length + 30) => until("triggers", () => acknowledged.length >= goal);
  await progress();
  const killed = await nodeOf("chromium");
  await ask(`kill ${killed}`);
  await progress();
  await ask(`start ${killed}`);
  await ask(`drain ${await nodeOf("stock")}`);
  await progress();
  publishing = false;
  await publisher;
  await subscribed(stock.client.channel("private-feed"));
  await api.trigger("private-feed", "end", {});
  await until("the last event", () => [stock, ...followers].every((f) => f.done) && browser.received.length);
  const { events } = await native("/v1/topics/pusher.1001.private-feed/events?limit=1000");
  const stored = events.filter((e) => e.type === "step").map((e) => e.data);
  assert.deepEqual(stored.filter((n) => acknowledged.includes(n)), acknowledged);
  for (const { received } of [browser, ...followers]) assert.deepEqual(received, stored);
  assert.ok(stock.reconnects > 0);
  assert.deepEqual(stock.received, stored.filter((n) => stock.received.includes(n)));
  const record = await native("/v1/topics/$pusher.1001.channels.private-feed/events");
  assert.deepEqual(record.events.map((e) => e.type), ["channel_occupied"]);
  console.error(`${stored.length} events stored; reconnects ${followers.map((f) => f.reconnects)}; without the add-on ${stock.received.length} arrived`);
}

const spec = { url: `${origin}/webhook`, topics: ["$pusher.1001.**"], format: "pusher", ordering: "ordered" };
assert.ok((await native("/v1/webhooks", { method: "POST", body: JSON.stringify(spec) })).id);
for (const scenario of [channels, users, echo, unsubscribeWhileOffline, cutBetweenCursorAndEvent, faults]) {
  console.error(`${process.uptime().toFixed(1)} s: ${scenario.name}`);
  await scenario();
}
process.exit(0);
