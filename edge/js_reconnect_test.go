//go:build ci

package edge

import "testing"

func TestJavaScriptReconnectsSpreadOverTheOutageSoFar(t *testing.T) {
	newSite(t).playJS(jsPrelude + `
let now = 0, pauses = [];
const { setTimeout } = globalThis, timeoutMs = 60000;
Date.now = () => now;
Math.random = () => 0.5;
globalThis.setTimeout = (run, ms) => ms > 0 && ms < timeoutMs ? setTimeout(() => { pauses.push(ms); now += ms; run(); }) : setTimeout(run, ms);
async function outage(via, attemptMs, respond) {
  pauses = [];
  const WebSocket = class { constructor() { setTimeout(() => this.onclose({ code: 1006 })); } close() {} };
  const failing = new Client({ url, timeoutMs, WebSocket, fetch: async () => { now += attemptMs; return respond(); } });
  const sub = failing.subscribe("a", { via, onError: () => pauses.length === 5 && sub.close() });
  await sub.done;
  return pauses.slice(0, 5);
}
const reset = () => { throw new Error("connection reset"); };
for (const via of transports) {
  assert.deepEqual([via, await outage(via, 0, reset)], [via, [250, 250, 250, 375, 562.5]]);
  const slow = await outage(via, 5000, reset);
  assert.deepEqual([via, slow.slice(2)], [via, [5000, 5000, 5000]]);
  const refused = await outage(via, 0, () => Response.json({ code: "overloaded", detail: "busy", retry_after_ms: 1000 }, { status: 503 }));
  assert.deepEqual([via, refused.slice(0, 3)], [via, [1250, 1625, 2437.5]]);
}
done();`)
}

func TestTheJavaScriptClientWaitsForAFullTopicOnTheSameNode(t *testing.T) {
	newSite(t).playScript(`
let full = true, refusals = 0;
const error = { code: "backlog_full", message: "full", detail: "full", retry_after_ms: 1 };
const c = new Client({ url: [url, "http://other.invalid"], fetch: async (to, init) => {
  assert(to.startsWith(url), "failed over");
  const batch = to.endsWith("/v1/events") && JSON.parse(init.body);
  if (!full || !(batch ? batch[0].topic === "jobs" : to.includes("/jobs/"))) return fetch(to, init);
  refusals++;
  return batch ? Response.json({ results: batch.map(() => ({ error })) }, { status: 207 }) : Response.json(error, { status: 429 });
} });
const calls = range(8).map((n) => c.publish("jobs", n, { tries: Infinity }));
await until(() => refusals >= 5);
await c.publish("other", 1);
full = false;
await Promise.all(calls);
assert.deepEqual(await stored("jobs"), range(8));
full = true;
await Promise.all(range(2).map(() => assert.rejects(c.publish("jobs", 9, { tries: 1 }), { code: "backlog_full", status: 429, temporary: true })));
assert.equal(c.base, url);
`)
}

func TestTheJavaScriptClientPollsForAnEventThatOutlastsItsWebSocket(t *testing.T) {
	newSite(t).playScript(`
let polls = 0, stalls = 0;
// Nothing arrives from a large message on, and the socket's timers run out.
class Slow extends WebSocket {
  set onmessage(receive) {
    super.onmessage = (m) => {
      if (this.busy) return;
      if (m.data.length < 10000) return receive(m);
      this.busy = true;
      stalls++;
      c.options.timeoutMs = 1;
      c.sockets.forEach((socket) => socket.ping());
      c.options.timeoutMs = 60000;
    };
  }
}
const c = new Client({ url, WebSocket: Slow, timeoutMs: 60000, fetch: (to, init) => (polls++, fetch(to, init)) });
const sizes = [], sub = c.subscribe("a", { onEvent: (e) => sizes.push(e.data.length), onError() {} });
await until(() => sub.state === "open");
for (const size of [20000, 30000, 1]) {
  await client.publish("a", "x".repeat(size));
  await until(() => sizes.includes(size) || stalls > 3);
}
assert.deepEqual({ sizes, stalls, polls, via: sub.via }, { sizes: [20000, 30000, 1], stalls: 3, polls: 2, via: "ws" });
`)
}
