// What the tests of resumable streams share.
import { readFileSync } from "node:fs";
import { Client } from "@pushd/client";
import { LiveStream } from "@pushd/client/live-stream";
import { createResumableStreamContext } from "@pushd/client/server";
import { client, until, url } from "./fixture.mjs";

/** @typedef {{id?: string, type?: string, content_type?: string, data?: any, data_base64?: string, end?: boolean}} Vector */

export const vectors = JSON.parse(readFileSync("streams.json", "utf8"));
export const restart = { type: "start", data: "restart" };

/** Returns the id of a new stream, and its topic. */
export function newStream(prefix = "streams") {
  const id = crypto.randomUUID();
  return { id, topic: `${prefix}.${id}` };
}

/** @param {string} topic @param {Vector[]} events */
export async function store(topic, events) {
  for (const { id, type, content_type: contentType, data, data_base64: base64, end } of events) {
    const payload = base64 ? Buffer.from(base64, "base64") : contentType === "application/json" ? JSON.stringify(data) : data;
    await (end ? client.end(topic, payload, { contentType }) : client.publish(topic, payload, { id, type, contentType }));
  }
}

/** Reads a stream to its end. @param {ReadableStream<string> | Promise<any>} stream */
export async function drain(stream) {
  let text = "";
  try {
    for await (const chunk of await stream) text += chunk;
    return { text, error: null };
  } catch (err) {
    return { text, error: err.code ?? err.message };
  }
}

/** @param {object} [options] */
export const context = (options) => createResumableStreamContext({ client, replayEnded: true, ...options });

/** A client whose requests pass through intercept, and which has no WebSocket. @param {(to: string, init: RequestInit) => any} intercept */
export const intercepted = (intercept) => new Client({ url, WebSocket: undefined, fetch: async (to, init) => await intercept(to, init) ?? fetch(to, init) });

/** A client whose replica has no restart yet when it looks for one. */
export const lagging = () => intercepted((to) => (to.includes("before=") ? Response.json({ events: [], has_older: false }) : undefined));

/** Follows a topic, and records each snapshot as "status:text". @param {string} topic */
export function follow(topic, options = {}, by = client) {
  const seen = [], live = new LiveStream(by, topic, { ...options, onChange: ({ status, text }) => seen.push(`${status}:${text}`) });
  const shows = (/** @type {string} */ want) => until(() => seen.at(-1) === want);
  const ended = async () => {
    await until(() => /^(complete|stopped|failed)$/.test(live.snapshot.status));
    return { text: live.snapshot.text, error: live.snapshot.error?.code ?? null };
  };
  return { live, seen, shows, ended };
}
