// Checks that released readers fail at a restart, and still read plain streams. Further arguments: the releases' directories.
import assert from "node:assert/strict";
import { test } from "node:test";
import { client, url } from "./fixture.mjs";
import { context, drain, newStream, store, vectors } from "./stream-fixture.mjs";

/** Writes an attempt that stores "old" and never ends, and returns its source. @param {string} id @param {boolean} restart */
async function interrupted(id, restart) {
  const source = new ReadableStream({ start: (out) => out.enqueue("old") });
  const reader = (await context({ restart }).createNewResumableStream(id, () => source)).getReader();
  await reader.read();
  return reader;
}

const write = (/** @type {string} */ id, /** @type {boolean} */ restart) => drain(context({ restart }).createNewResumableStream(id, () => ReadableStream.from(["new"])));

for (const release of process.argv.slice(3)) {
  const { Client } = await import(`./${release}/pushd.js`), { createResumableStreamContext } = await import(`./${release}/resumable.js`);
  const read = (/** @type {string} */ id) => drain(createResumableStreamContext({ client: new Client({ url }), replayEnded: true }).resumeExistingStream(id));

  test(`${release} reads a plain stream`, async () => {
    const { id } = newStream();
    await write(id, false);
    assert.deepEqual(await read(id), { text: "new", error: null });
  });

  test(`${release} fails at a restart`, async (t) => {
    t.mock.method(console, "error", () => {}); // the plain writer logs that it was replaced
    for (const first of ["queued", "restarting", "plain"]) {
      const { id, topic } = newStream();
      if (first === "queued") await client.publish(topic, "", { type: "start" });
      const replaced = await interrupted(id, first !== "plain"), following = read(id);
      assert.deepEqual(await write(id, true), { text: "new", error: null });
      await assert.rejects(replaced.read(), { code: "stream_restarted" });
      for (const { text, error } of [await following, await read(id)]) assert.deepEqual([error, "old".startsWith(text)], ["stream_failed", true], first);
    }
  });

  test(`${release} fails at each test vector with text in two attempts`, async () => {
    const replaced = vectors.restarts.filter(({ events, following }) => following.error && events.slice(1).some(({ data }) => data === "restart"));
    for (const { name, events, following } of replaced) {
      const { id, topic } = newStream();
      await store(topic, events);
      const { text, error } = await read(id);
      assert.deepEqual([error, following.text.startsWith(text)], ["stream_failed", true], name);
    }
  });
}
