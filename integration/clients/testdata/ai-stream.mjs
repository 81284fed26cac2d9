// Resumes the AI SDK's message streams, as its guide does with Redis. Arguments: a token and the nodes' URLs.
// It prints "streaming" in the middle of the stream "failover", and completes that once its input is closed.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Client } from "@pushd/client";
import { createResumableStreamContext } from "@pushd/client/server";
import { DefaultChatTransport, UI_MESSAGE_STREAM_HEADERS, readUIMessageStream, streamText } from "ai";
import { MockLanguageModelV3 } from "ai/test";

const [token, urls, stopID] = process.argv.slice(2), nodes = urls.split(",");
const generations = new Map();
const context = (url) => createResumableStreamContext({ client: new Client({ url, token }), onStop: (id) => generations.get(id).abort() });
const writer = context(nodes), reader = context(nodes.toReversed());
if (stopID) process.exit(await reader.stop(stopID));
setTimeout(() => assert.fail("timed out"), 180000).unref();

const words = (count) => Array.from({ length: count }, (_, i) => `wörd${i} `);

/** Starts a response, and reads a little of it. The model generates 50 words, and then one more whenever more() resolves to true. */
async function generate(id, more) {
  const generation = Object.assign(new AbortController(), { count: 0 });
  generations.set(id, generation);
  async function* parts(signal) {
    yield { type: "text-start", id: "t" };
    while (generation.count < 50 || await more(generation.count)) {
      signal.throwIfAborted();
      yield { type: "text-delta", id: "t", delta: `wörd${generation.count++} ` };
    }
    yield { type: "text-end", id: "t" };
    yield { type: "finish", finishReason: { unified: "stop" }, usage: { inputTokens: {}, outputTokens: {} } };
  }
  const model = new MockLanguageModelV3({ doStream: async ({ abortSignal }) => ({ stream: ReadableStream.from(parts(abortSignal)) }) });
  let created;
  const response = streamText({ model, prompt: "hello", abortSignal: generation.signal }).toUIMessageStreamResponse({
    consumeSseStream: ({ stream }) => { created = writer.createNewResumableStream(id, () => stream); },
  });
  await created;
  const body = response.body.getReader();
  await body.read();
  body.cancel(); // the page reloads
  return generation;
}

/** Reconnects as useChat does. It returns the last text part, or null without an active stream. */
async function resume(chatId, onText = () => {}) {
  const fetch = async () => {
    const stream = await reader.resumeExistingStream(chatId);
    return stream ? new Response(stream.pipeThrough(new TextEncoderStream()), { headers: UI_MESSAGE_STREAM_HEADERS }) : new Response(null, { status: 204 });
  };
  const stream = await new DefaultChatTransport({ fetch }).reconnectToStream({ chatId });
  let part = null;
  for await (const { parts } of stream ? readUIMessageStream({ stream, terminateOnError: true }) : []) {
    part = parts.find(({ type }) => type === "text");
    if (part?.text) onText();
  }
  return part;
}

const gate = () => { let open; return Object.assign(new Promise((resolve) => { open = resolve; }), { open }); };

const reloaded = gate();
await generate("reload", async (count) => (await reloaded, count < 300));
assert.deepEqual((({ text, state }) => [text, state])(await resume("reload", reloaded.open)), [words(300).join(""), "done"]);

const watching = gate(), endless = await generate("stop", () => sleep(20, true)), stopped = resume("stop", watching.open);
await watching;
await promisify(execFile)(process.execPath, [process.argv[1], token, urls, "stop"]);
if (!endless.signal.aborted) await once(endless.signal, "abort");
const { text, state } = await stopped;
assert(words(endless.count).join("").startsWith(text));
assert.deepEqual([state, await resume("stop"), await resume("unknown")], ["streaming", null, null]);

let crashed = false;
process.stdin.resume().on("end", () => { crashed = true; });
const midway = gate(), long = await generate("failover", () => sleep(50).then(() => !crashed)), survived = resume("failover", midway.open);
await midway;
console.log("streaming");
assert.equal((await survived).text, words(long.count).join(""));
console.log("ok");
