//go:build ci

package edge

import "testing"

// jsTraffic records the publish requests and the WebSockets of all clients.
const jsTraffic = `
const posts = [], sockets = [], realFetch = fetch;
globalThis.fetch = (to, init) => (init.method === "POST" && posts.push({ to, ...init }), realFetch(to, init));
globalThis.WebSocket = class extends WebSocket {
  sent = [];
  constructor(...how) { super(...how); sockets.push(this); }
  send(text) { this.sent.push(text); if (!this.mute) super.send(text); }
};
const openSockets = () => sockets.filter((s) => s.readyState === 1).length;
`

func TestJavaScriptSubscriptionsToOneTopicShareAWebSocket(t *testing.T) {
	newSite(t).playScript(jsTraffic + `
const c = new Client({ url }), subs = await Promise.all(range(10).map((i) => watch(c, "one", { types: "t" + i })));
assert.equal(openSockets(), 1);
subs.shift().close();
for (const i of range(10)) await client.publish("one", i, { type: "t" + i });
for (const [i, sub] of subs.entries()) await sub.want(i + 1);
c.close();
await until(() => !openSockets());
`)
}

func TestJavaScriptPublishesUseTheOpenWebSocket(t *testing.T) {
	newSite(t).playScript(jsTraffic + `
const c = new Client({ url }), live = await watch(c, "live"), [socket] = sockets;
const pointers = [];
for (const i of range(60)) {
  pointers.push(c.publish("live", i, { ack: "none" }));
  for (const _ of range(10)) await null; // no reply can arrive meanwhile
}
assert.equal(socket.sent.length, 1 + 60, "ephemeral events waited for each other");
await Promise.all(pointers);
await c.publish("live", 60);
await live.want(...range(61));
assert.equal(posts.length, 0);

const kinds = [{ ack: "none" }, {}, { ack: "none" }, { ack: "none" }, {}, {}];
const mixed = [];
await watch(c, "mixed", { onEvent: (e) => mixed.push(e.data) });
await Promise.all(range(60).map((i) => c.publish("mixed", i % 7 ? i : new Blob([i], { type: "application/json" }), kinds[i % 6])));
await until(() => mixed.length >= 60);
const byKind = (list) => ["none", undefined].map((ack) => list.filter((i) => kinds[i % 6].ack === ack)); // the kinds have no order between them
assert.deepEqual(byKind(mixed), byKind(range(60)));

const calls = [["text ☀"], ["\ud800"], [""], [undefined], [null], [{ a: "<\n>" }], [Uint8Array.of(0, 255)], ["a,b", { contentType: "text/csv" }],
  ["{ broken", { contentType: "application/json" }], [1, { headers: { Region: "Zürich" }, type: 7 }], [1, { type: "" }], [2, { id: "twice" }], [3, { id: "twice" }],
  [1, { type: "pushd.x" }], ["☀".repeat(30000)], ["x".repeat(70000)], [6, { ifMatch: 0 }], [7, { ack: "no" }], [8, { ack: "none" }], [9, { ack: "none", type: "pushd.x" }]];
const outcomes = async (of, topic) => {
  const list = [];
  for (const call of calls) list.push(await of.publish(topic, ...call).then((r) => [Object.keys(r), r.offset, r.duplicate], (e) => [e.code, e.status]));
  await of.end(topic);
  list.push(await of.publish(topic, 1).catch((e) => [e.code, e.status]), await of.publish("a..b", 1).catch((e) => [e.code, e.status]));
  return [list, (await client.history(topic)).events.map((e) => [e.data, e.type, e.content_type, e.headers])];
};
assert.deepEqual(await outcomes(c, "socket"), await outcomes(client, "http"));
assert.deepEqual([sockets.length, socket.readyState], [1, 1]);

const closing = c.publish("last", 1, { tries: 1 });
await until(() => socket.sent.at(-1).includes('"last"'));
c.close();
assert.equal((await closing).offset, 1);
await until(() => !openSockets());

await watch(c, "other");
sockets.at(-1).mute = true;
const retried = c.publish("lost", 1), dropped = c.publish("gone", 1, { ack: "none" });
await until(() => sockets.at(-1).sent.length === 3);
sockets.at(-1).close();
await assert.rejects(dropped, { code: "unreachable" });
assert.equal((await retried).offset, 1);

const plain = new Client({ url, fetch }), sub = await watch(plain, "plain");
posts.length = 0;
await plain.publish("plain", 1, { ack: "none" });
await sub.want(1);
assert.equal(posts.length, 1);
`)
}

func TestJavaScriptPublishesAvoidTheLimitsThatCloseAWebSocket(t *testing.T) {
	for _, limit := range []func(*Options){
		func(o *Options) { o.Limits.MessageBytes = 500 },
		func(o *Options) { o.Limits.FrameBytes = 500 },
		func(o *Options) { o.Limits.CommandsPerSecond = 5 },
	} {
		newSite(t, limit).playScript(jsTraffic + `
const c = new Client({ url }), live = await watch(c, "live"), texts = range(30).map((i) => ({ text: "☀".repeat(10 * i) }));
await Promise.all(texts.map((text) => c.publish("live", text, { ack: "none" })));
await live.want(...texts);
assert.deepEqual([sockets.length, openSockets()], [1, 1]);
`)
	}
}

func TestAJavaScriptPublishOnAWebSocketHasTheCurrentToken(t *testing.T) {
	newGuarded(t, "").playScript(jsUsers(t) + jsTraffic + `
const seen = await watch(client, ["shared.a", "private"], { onEvent: (e) => senders.push(e.sender + e.data) }), senders = [];
let user = cy, calls = 0;
const c = new Client({ url, getToken: () => (calls++, user) }), burst = (n) => range(n).map((i) => c.publish("private", i, { ack: "none" }));
await watch(c, "shared.b");
await Promise.all(burst(20).map((call) => assert.rejects(call, { code: "forbidden", status: 403 })));
assert.deepEqual([calls, posts.length], [2, 0]);
user = bob;
await Promise.all(burst(3));
await until(() => c.state === "open" && sockets.length === 2 && sockets[1].readyState === 1);
await c.refreshToken(cy);
await c.publish("shared.a", 3, { ack: "none" });
await until(() => senders.length === 4);
assert.deepEqual(senders, ["bob0", "bob1", "bob2", "cy3"]);
`)
}

func TestAPagesPublishesShareOnePreflight(t *testing.T) {
	newSite(t).playScript(jsTraffic + `
globalThis.location = new URL("http://localhost:8000/");
for (const i of range(2)) await client.publish("page", { i }, { id: "id" + i, type: "moved" });
assert.equal(posts[0].to, posts[1].to);
await client.publish("page", { i: 2 }, { id: "番号" });
await client.publish("page", "text", { id: "simple" });
assert.deepEqual(posts[3].headers, { "Content-Type": "text/plain" }); // needs no preflight
await client.publish("page", { i: 4 }, { id: '"a%41,b+"' });
assert.deepEqual((await client.history("page")).events.map((e) => e.id), ["id0", "id1", "番号", "simple", '"a%41,b+"']);
`)
}
