// Measures resumable streams beside another release, and prints the medians as JSON. Arguments: a node's URL, its URL
// over a distant network, and the directories of this client and of the other. The two take turns.
import { setTimeout as sleep } from "node:timers/promises";

const [url, distantURL, ...directories] = process.argv.slice(2);
const [current, baseline] = await Promise.all(directories.map(async (dir) => ({ ...await import(dir + "/pushd.js"), ...await import(dir + "/server.js") })));

/** @param {number[]} values */
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
const words = (/** @type {number} */ count) => Array.from({ length: count }, (_, i) => `word${i} `);
const context = (release, options) => release.createResumableStreamContext({ client: new release.Client({ url }), replayEnded: true, ...options });

/** Writes a stream, reads it to its end, and returns its id. @param {Iterable<string> | AsyncIterable<string>} chunks */
async function write(release, chunks, options = {}) {
  const id = crypto.randomUUID(), stream = await context(release, options).createNewResumableStream(id, () => ReadableStream.from(chunks));
  await stream.pipeTo(new WritableStream());
  return id;
}

/** @param {() => Promise<unknown>} run */
async function elapsedMs(run) {
  const began = performance.now();
  await run();
  return performance.now() - began;
}

/** The CPU time to write a plain stream while one reader follows it, and to read it again. */
async function cpu(release) {
  const before = process.cpuUsage(), id = await write(release, words(3000));
  await (await context(release).resumeExistingStream(id)).pipeTo(new WritableStream());
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

/** The time until a reader with an open connection has text. @param {string} id @param {string} [nodeURL] */
async function firstText(release, id, nodeURL = distantURL) {
  const client = new release.Client({ url: nodeURL });
  await client.history("idle");
  const ms = await elapsedMs(async () => {
    const reader = (await context(release, { client }).resumeExistingStream(id)).getReader();
    await reader.read();
    await reader.cancel();
  });
  client.close();
  return ms;
}

/** Returns the median of compare, with each client going first in turn. */
async function paired(rounds, measure, compare) {
  const results = [];
  for (let round = 0; round < rounds; round++) {
    const figures = new Map();
    for (const release of round % 2 ? [current, baseline] : [baseline, current]) figures.set(release, await measure(release));
    results.push(compare(figures.get(current), figures.get(baseline)));
  }
  return median(results);
}

/** Yields 1,000 chunks in 2 seconds. */
async function* model() {
  const began = performance.now();
  for (const [n, word] of words(1000).entries()) {
    const delay = began + 2 * (n + 1) - performance.now();
    if (delay > 0) await sleep(delay);
    yield word;
  }
}

const figures = { "cpu-ratio": await paired(21, cpu, (a, b) => a / b) };
const distant = new current.Client({ url: distantURL }), trips = [], durations = [];
for (let round = 0; round < 9; round++) trips.push(await elapsedMs(() => distant.history("idle")));
for (const chunks of [100, 999, 10000]) {
  const id = await write(baseline, words(chunks));
  figures[`added-round-trips-at-${chunks}`] = await paired(9, (release) => firstText(release, id), (a, b) => (a - b) / median(trips));
  figures[`loopback-ratio-at-${chunks}`] = await paired(9, (release) => firstText(release, id, url), (a, b) => a / b);
}
for (let round = 0; round < 5; round++) durations.push(await elapsedMs(() => write(current, model(), { restart: true })) / 2000);
console.log(JSON.stringify({ ...figures, "restart-duration-ratio": median(durations) }));
