// What the scripts that run in Node share. Their argument is the URL of a node without authentication.
import assert from "node:assert/strict";
import { afterEach } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "@pushd/client";

export const url = process.argv[2], client = new Client({ url }), secret = "0123456789abcdef0123456789abcdef";

/** What was logged with console.warn and console.error. A test must remove what it expects. */
export const logged = [];
console.warn = console.error = (...what) => logged.push(what.join(" "));

afterEach(() => {
  client.close();
  assert.deepEqual(logged.splice(0), []);
});

export function assertLogged(...patterns) {
  const lines = logged.splice(0);
  assert.equal(lines.length, patterns.length, lines.join("\n"));
  patterns.forEach((pattern, i) => assert.match(lines[i], pattern));
}

export async function until(ready) {
  for (const start = Date.now(); !await ready(); await sleep(5)) assert(Date.now() - start < 30000, `timed out: ${ready}`);
}

export const stored = async (topic) => (await client.history(topic)).events.map((event) => event.data);
