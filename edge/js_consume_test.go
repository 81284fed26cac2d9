//go:build ci

package edge

import "testing"

// jsFakeConsumer runs workers in fake time, against nodes a and b that lease events for 3 s. An event's data is its receipt.
const jsFakeConsumer = `
let now = 0;
const timers = new Set();
performance.now = () => now;
Math.random = () => 0.5;
globalThis.setTimeout = (run, ms = 0) => { const timer = { run, at: now + ms }; timers.add(timer); return timer; };
globalThis.clearTimeout = (timer) => timers.delete(timer);
(function tick() {
  const [next] = [...timers].sort((a, b) => a.at - b.at);
  if (timers.delete(next)) { now = next.at; next.run(); }
  assert(now < 1e6, "a worker does not stop");
  setImmediate(() => setImmediate(tick));
})();
const pause = (ms, signal) => new Promise((resolve, reject) => {
  const timer = setTimeout(resolve, ms);
  if (signal) signal.onabort = () => { clearTimeout(timer); reject(signal.reason); };
});

async function work({ events, handler, ms = 1000, refuse, result, gaps, stop = (worker) => worker.close(), ...options }) {
  const seen = { settled: [], limits: [], reports: [], batches: 0, bodies: [] };
  const client = new Client({ url: ["http://a", "http://b"], fetch: async (to, { body, signal }) => {
    const { limit, wait, receipts, dead, release } = JSON.parse(body), action = dead ? "dead" : release ? "release" : to.split("/").pop();
    await pause(10, signal);
    seen.bodies.push(JSON.parse(body));
    const refusal = refuse?.(to, seen);
    if (refusal) return refusal;
    if (action === "pull") {
      seen.limits.push(limit);
      for (const end = now + parseInt(wait); !events.length && now < end;) await pause(50, signal);
      return Response.json({ gaps: gaps?.splice(0), events: events.splice(0, limit).map((data) => ({ topic: "t", data_base64: btoa(data), receipt: data, attempt: 1, lease_ms: 3000 })) });
    }
    seen.batches++;
    seen.settled.push(...receipts.map((receipt) => action + " " + receipt));
    return Response.json({ results: receipts.map(() => ({ error: result?.(seen) })) });
  } });
  const worker = client.consume("jobs", handler, { onError: (err) => seen.reports.push(err.code ?? err.message), onGap: (gap) => seen.reports.push(gap.reason), ...options });
  const timer = setTimeout(() => stop(worker, client), ms);
  await worker.done.catch((err) => { seen.error = err.code ?? err.message; });
  clearTimeout(timer);
  return seen;
}
const takes = (ms) => (_, { signal }) => pause(ms, signal);
const noLeader = { code: "no_leader" };
`

func TestTheJavaScriptWorker(t *testing.T) {
	newSite(t).playScript(jsFakeConsumer + jsWorkerCases)
}

const jsWorkerCases = `
// A handler's result settles its event.
let got = await work({ events: ["good", "bad", "poison"], gaps: [{ reason: "expired" }], handler: ({ data }) => {
  const text = new TextDecoder().decode(data);
  if (text !== "good") throw Object.assign(new Error(text), { deadLetter: text === "poison" });
} });
assert.deepEqual([got.settled, got.reports, got.error], [["ack good", "nack bad", "dead poison"], ["expired", "bad", "poison"], undefined]);

// It pulls only for free handlers, and batches results.
got = await work({ events: Array(400).fill("e"), concurrency: 150, ms: 400, handler: takes(500) });
assert.deepEqual([got.limits, got.settled.length, got.batches], [[100, 50], 150, 2]);

// However it is stopped, it extends and finishes what runs, and releases the rest.
const aborter = new AbortController();
for (const stop of [(worker) => worker.close(), (_, client) => client.close(), () => aborter.abort()]) {
  const events = ["long"];
  setTimeout(() => events.push("late"), 550);
  got = await work({ events, concurrency: 2, ms: 500, stop, signal: aborter.signal, handler: takes(3500) });
  assert.deepEqual([got.settled, got.reports], [["release late", "extend long", "extend long", "extend long", "ack long"], []]);
}

// A lost lease aborts its handler.
for (const [error, seconds] of [[{ code: "lease_lost" }, 1], [noLeader, 3]]) {
  let took = -now;
  got = await work({ events: ["e"], ms: 5000, result: () => error, handler: (_, { signal }) => pause(1e5, signal).finally(() => { took += now; }) });
  assert.deepEqual([Math.floor(took / 1000), got.reports, got.settled.includes("nack e")], [seconds, ["lease_lost"], false]);
}

// Temporary failures are retried on the other node.
got = await work({ events: ["e"], ms: 3000, handler() {}, refuse: (to) => to.startsWith("http://a") && problem(503, "shutting_down"), result: (seen) => (seen.batches === 1 ? noLeader : undefined) });
assert.deepEqual([got.settled, got.error], [["ack e", "ack e"], undefined]);

// A permanent error ends it after its handlers. A proxy's does not, once a pull has worked.
const refusals = [undefined, new Response("", { status: 404 }), problem(403, "forbidden")];
got = await work({ events: ["e"], concurrency: 2, ms: 1e5, handler: takes(900), refuse: (to) => to.endsWith("pull") && refusals.shift() });
assert.deepEqual([got.settled, got.reports, got.error], [["ack e"], ["http_404"], "forbidden"]);

// A nack has the error and its delay, and a pull has the worker's label.
const thrown = { plain: new Error("declined"), later: Object.assign(new Error("busy"), { retryDelayMs: 1e12 }), dead: { deadLetter: true, retryDelayMs: 5 }, text: "é".repeat(600), odd: Object.create(null) };
const nacks = ({ bodies }) => bodies.filter((body) => body.receipts).map(({ receipts, ...options }) => options);
const failing = ({ receipt }) => { throw thrown[receipt]; };
got = await work({ events: Object.keys(thrown), handler: failing, worker: "w1" });
assert.deepEqual([got.bodies[0].worker, ...nacks(got)], ["w1", { error: "declined" }, { delay: "43200000ms", error: "busy" },
  { dead: true, error: '{"deadLetter":true,"retryDelayMs":5}' }, { error: "é".repeat(512) }, { error: "the handler threw a value that has no text" }]);

// The default label ends with the process id.
got = await work({ events: ["e"], handler() {} });
assert.match(got.bodies[0].worker, new RegExp(".:" + process.pid + "$"));

// A timeout aborts the handler, fails the attempt and frees its place, even if the handler never returns.
let reason;
got = await work({ events: ["hangs", "quick"], ms: 5000, timeout: 1500, handler: ({ receipt }, { signal }) => receipt === "hangs" && new Promise(() => { signal.onabort = () => { reason = signal.reason.code; }; }) });
assert.deepEqual([got.settled, got.reports, reason], [["extend hangs", "nack hangs", "ack quick"], ["handler_timeout"], "handler_timeout"]);
assert.equal((await work({ events: ["e"], ms: 100, timeout: "2s", handler: () => new Promise(() => {}) })).settled.at(-1), "nack e");

// A result that cannot be stored while stopping is an error, and so are invalid options.
assert.equal((await work({ events: ["e"], ms: 100, handler: takes(200), result: () => ({ code: "no_such_consumer" }) })).error, "no_such_consumer");
for (const options of [{ concurrency: 0 }, { concurency: 2 }, { handler: null }, { timeout: 0 }, { worker: "é".repeat(65) }]) assert.match((await work({ events: [], handler() {}, ...options })).error, /^consume: /);
`
