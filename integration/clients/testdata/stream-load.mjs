// The JavaScript writer of protocol/python/tests/benchmark.py. Arguments: a node's URL, a prefix of topics, and the
// numbers of streams, of chunks in each, and of seconds that each takes. It prints its CPU time in seconds.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "../../../protocol/js/pushd.js";
import { createResumableStreamContext } from "../../../protocol/js/server.js";

const [url, prefix, ...numbers] = process.argv.slice(2), [streams, chunks, seconds] = numbers.map(Number);

async function* model() {
  const began = performance.now();
  for (let n = 0; n < chunks; n++) {
    const delay = began + (n + 1) * seconds * 1000 / chunks - performance.now();
    if (delay > 0) await sleep(delay);
    yield `word${n} `;
  }
}

const client = new Client({ url }), writers = [], before = process.cpuUsage();
const context = createResumableStreamContext({ client, prefix, waitUntil: (writing) => writers.push(writing) });
await Promise.all(Array.from({ length: streams }, (_, n) => context.createNewResumableStream(String(n), () => ReadableStream.from(model()))));
await Promise.all(writers);
const { user, system } = process.cpuUsage(before);
console.log((user + system) / 1e6);
client.close();
