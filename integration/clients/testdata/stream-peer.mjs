// The JavaScript side of protocol/python/tests/live/streams.py. Arguments: a node's URL, an action and a stream's id.
// It reads an array of chunks from its input, and prints its result, both as JSON.
import { json } from "node:stream/consumers";
import { Client } from "../../../protocol/js/pushd.js";
import { createResumableStreamContext } from "../../../protocol/js/server.js";

const [url, action, id] = process.argv.slice(2), chunks = await json(process.stdin);
const client = new Client({ url });

async function read(stopAfter) {
  const streams = createResumableStreamContext({ client, replayEnded: true });
  let text = "";
  try {
    for await (const chunk of await streams.resumeExistingStream(id)) {
      text += chunk;
      if (text === stopAfter) await streams.stop(id);
    }
  } catch (err) {
    return { text, error: err.code };
  }
  return { text };
}

const writeUntilStopped = () => new Promise((resolve, reject) => {
  const source = new ReadableStream({ start: (out) => chunks.forEach((chunk) => out.enqueue(chunk)) });
  createResumableStreamContext({ client, onStop: () => resolve("stopped") }).createNewResumableStream(id, () => source).catch(reject);
});

const actions = { read, "stop after": () => read(chunks.join("")), "write until stopped": writeUntilStopped };
console.log(JSON.stringify(await actions[action]()));
client.close();
