// Checks in virtual time that a worker confirms a lease which may have expired before it starts the handler.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "@pushd/client";
import { delay, virtualTime } from "./virtual-time.mjs";

/**
 * @typedef {object} LateJob an event that a waiting pull returns
 * @property {number} [afterMs] until the pull returns it
 * @property {number} [leaseMs]
 * @property {string[]} [results] the error codes of its extensions, or "" for success; the last repeats
 * @property {number} [delayMs] of each extension's response
 * @property {number} [stopMs] until the worker stops
 * @property {"wall"|"monotonic"} [frozen] the clock that does not advance
 */

await new Client({ url: "http://node" }).consume("jobs", () => {}, { signal: AbortSignal.abort() }).done; // loads the worker's module

/** Returns the worker's requests, its reports, and "run" for each call of the handler. @param {import("node:test").TestContext} t @param {LateJob} job */
async function consume(t, { afterMs = 10000, leaseMs = 3000, results = [""], delayMs = 10, stopMs = 60000, frozen }) {
  const pass = virtualTime(t), { now } = Date, seen = [];
  t.mock.method(performance, "now", frozen === "monotonic" ? () => 0 : now);
  if (frozen === "wall") Date.now = () => 0;
  const events = [{ topic: "a", data: 1, receipt: "r", attempt: 1, lease_ms: leaseMs }];
  const client = new Client({ url: "http://node", async fetch(to, { body }) {
    const { wait, release } = JSON.parse(body), action = release ? "release" : to.split("/").pop();
    if (wait === "0ms") return Response.json({ events: [] });
    if (action === "pull") return delay(afterMs).then(() => Response.json({ events: events.splice(0) }));
    seen.push(action);
    if (action !== "extend") return Response.json({ results: [{}] });
    const code = results[seen.length - 1] ?? results.at(-1);
    await delay(delayMs);
    return Response.json({ results: [code ? { error: { code } } : {}] });
  } });
  const worker = client.consume("jobs", () => seen.push("run"), { onError: ({ code }) => seen.push(code) });
  setTimeout(worker.close, stopMs);
  await pass(100000);
  await worker.done;
  return seen.join(" ");
}

/** @type {[string, LateJob, RegExp][]} */
const cases = [
  ["the default lease needs no extension after the longest pull", { afterMs: 17900, leaseMs: 30000 }, /^run ack$/],
  ["a lease that could expire before its first extension is confirmed", { afterMs: 2500 }, /^extend run ack$/],
  ["a job that arrives after a long wait runs once", {}, /^extend run ack$/],
  ["a lost lease is skipped", { results: ["lease_lost"] }, /^extend lease_lost$/],
  ["a suspend does not hide a lease's age", { results: ["lease_lost"], frozen: "monotonic" }, /^extend lease_lost$/],
  ["a wrong wall clock does not hide a lease's age", { results: ["lease_lost"], frozen: "wall" }, /^extend lease_lost$/],
  ["an election only delays the job", { results: ["no_leader", ""] }, /^extend extend run ack$/],
  ["a lease that no node confirms is skipped", { results: ["no_leader"] }, /^(extend )+no_leader$/],
  ["a slow network only delays the job", { delayMs: 2500 }, /^extend extend run ack$/],
  ["a late confirmation is repeated", { delayMs: 2500, results: ["", "lease_lost"] }, /^extend extend lease_lost$/],
  ["a stop before the confirmation releases the job", { stopMs: 9900 }, /^release$/],
  ["a stop during the confirmation releases the job", { stopMs: 11000, delayMs: 2500 }, /^extend release$/],
];
for (const [name, job, want] of cases) test(name, async (t) => assert.match(await consume(t, job), want));
