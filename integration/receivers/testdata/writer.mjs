// Writes one attempt of an answer with the JavaScript client. The type language in writer_test.go has its protocol.
import { createInterface } from "node:readline";
import { Client } from "@pushd/client";
import { createResumableStreamContext } from "@pushd/client/server";
import WebSocket from "ws";

const { urls, token, topics, restart } = JSON.parse(process.argv[2]);
const client = new Client({ url: urls, token, WebSocket, timeoutMs: 30000 });
const pipes = topics.map(() => new TransformStream());

/** @type {string[]} */
const logged = [];
console.error = (message) => logged.push(String(message));

/** A writer with restart reports its failure through its stream, and a plain one to the log. @param {string} topic @param {ReadableStream<string>} source */
async function write(topic, source) {
  const dot = topic.lastIndexOf(".");
  let writing;
  const streams = createResumableStreamContext({ client, prefix: topic.slice(0, dot), restart, waitUntil: (promise) => { writing = promise; } });
  const stream = await streams.createNewResumableStream(topic.slice(dot + 1), () => source);
  if (restart) return stream.pipeTo(new WritableStream());
  await writing;
  const failure = logged.find((message) => message.includes(topic));
  if (failure) throw new Error(failure);
}

async function feed() {
  const sources = pipes.map((pipe) => pipe.writable.getWriter());
  const ignore = () => {}; // a writer that has failed has canceled its source
  for await (const line of createInterface({ input: process.stdin })) {
    const chunks = JSON.parse(line);
    for (const [i, source] of sources.entries()) {
      if (!chunks) source.abort(new Error("the model has failed")).catch(ignore);
      else if (chunks[i]) source.write(chunks[i]).catch(ignore);
    }
  }
  for (const source of sources) source.close().catch(ignore);
}

feed();
for (const { status, reason } of await Promise.allSettled(topics.map((topic, i) => write(topic, pipes[i].readable)))) {
  console.log(status === "fulfilled" ? "complete" : `raised ${reason}`);
}
process.exit();
