// The worker answers the queued prompts. It may fail or crash at any time: the next attempt replaces its text.
import { createResumableStreamContext } from "@pushd/client/server";
import { connect } from "../shared/backend.mjs";
import { generate } from "./generator.mjs";

/** @typedef {{prefix: string, id: string, failure?: string}} Job */

const client = connect("responses.**=pub,sub,hist,end", "$consumers.replies=pull", "$consumers.failed-replies=pull");

/**
 * Only the writer may publish to a stream, so tool calls go into its text, as one JSON object per line.
 * @param {Job} job @param {number} attempt @param {AbortSignal} signal
 */
async function* lines(job, attempt, signal) {
  const [start] = (await client.history(`${job.prefix}.${job.id}`, { limit: 1 })).events;
  const prompt = start?.data.prompt; // without any event, the node lags and a retry helps
  if (prompt === undefined) throw Object.assign(new Error("the prompt was deleted or has expired"), { deadLetter: Boolean(start) });
  yield JSON.stringify({ attempt }) + "\n";
  for await (const part of generate({ ...job, prompt }, attempt, { signal })) yield JSON.stringify(part) + "\n";
}

/** @param {import("@pushd/client").LeasedEvent<Job>} event @param {{signal: AbortSignal}} context */
async function answer({ data: job, attempt }, { signal }) {
  const streams = createResumableStreamContext({
    client,
    prefix: job.prefix,
    restart: true,
    onStop: (id) => console.log(`${job.prefix}.${id}: stopped by the user`),
  });
  const stream = await streams.createNewResumableStream(job.id, () => /** @type {any} */ (ReadableStream).from(lines(job, attempt, signal)));
  await stream?.pipeTo(new WritableStream()); // throws if this attempt fails
}

/** @type {import("@pushd/client").Handler<Job>} */
const giveUp = ({ data: job }) => client.end(`${job.prefix}.${job.id}`, "failed");

process.on("disconnect", () => process.exit()); // the demo's backend has exited
await Promise.all([
  client.consume("replies", answer, { concurrency: 20, timeout: "5m", onError: (error) => console.log(`worker: ${error.message}`) }).done,
  client.consume("failed-replies", giveUp).done,
]);
