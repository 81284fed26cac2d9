// The format of resumable streams, for all readers. protocol/wire/testdata/streams.json has its test vectors.
//
// A stream is a topic: a start event, a string per chunk, and an end event with the outcome. A start with the payload
// "restart" begins the text again. If the first id ends with its offset, all must, so that readers notice a lost chunk.

import { ERASED_TYPE } from "./filter.js";
import { PushdError } from "./wire.js";

/** @import { Client, Gap, PushdEvent } from "./pushd.js" */

export const SILENCE_MS = 120000; // after which a stream has stalled

/** @param {PushdEvent} event @returns {boolean} */
export function isRestart({ type, data }) { return type === "start" && data === "restart"; }

/** @param {string} topic */
export function expiredError(topic) {
  return new PushdError("events_gone", `part of the stream ${topic} has expired or was deleted; a retention policy keeps it: ` +
    `pushctl policies set '${topic.replace(/[^.]*$/, "**")}' --max-events unlimited`, 410);
}

/** @param {string} topic */
export function closedError(topic) { return new PushdError("closed", `the client was closed while it read the stream ${topic}`, 400); }

/** @param {string} topic */
export function restartedError(topic) { return new PushdError("stream_restarted", `another attempt has replaced the text of the stream ${topic}`, 409); }

/** @param {string} topic */
export function failedError(topic) { return new PushdError("stream_failed", `the writer of the stream ${topic} failed; see its log`, 502); }

/**
 * Returns the offset of a stream's last restart, or 0. It never rejects: a reader that misses a restart here meets it later.
 * @param {Client} client @param {string} topic @param {AbortSignal} [signal] @returns {Promise<number>}
 */
export function lastRestart(client, topic, signal) { return findRestart(client, topic, signal).catch(() => 0); }

/** Like lastRestart, but it rejects if the search fails. @param {Client} client @param {string} topic @param {AbortSignal} [signal] @returns {Promise<number>} */
export async function findRestart(client, topic, signal) {
  for (let before = /** @type {number | string | undefined} */ ("latest"); ;) {
    const page = await client.history(topic, { before, types: "start", limit: 2, signal }); // an end passes every filter
    const restart = page.events.filter(isRestart).pop();
    if (restart || !page.has_older) return restart?.offset ?? 0;
    before = page.before;
  }
}

/** Checks the events of one stream, in order. */
export class Transcript {
  offset = 0; // of the last event that was read
  numbered = false; // the ids end with their offsets
  stem = ""; // what precedes the number in the first id, if it has one

  /** @param {string} topic @param {number} first the offset of the restart at which to begin, or 0 */
  constructor(topic, first) {
    this.topic = topic;
    this.first = first;
  }

  /** Whether an event is part of the text's attempt or a later one. Ephemeral events are not. Pass every event, so that it learns the stem. @param {PushdEvent} event */
  includes({ offset, id }) {
    if (offset === 1 && id.endsWith(".1")) this.stem = id.slice(0, -1);
    return offset !== undefined && offset >= this.first;
  }

  /** Whether a gap costs only attempts that were replaced. @param {Gap} gap */
  survives({ reason, to }) { return reason === "expired" && to > 0 && to < this.first; }

  /** Returns what an included event adds to the text. It throws if the event fails the stream. @param {PushdEvent} event @returns {string} */
  read(event) {
    const { offset = 0, id, type, data, end } = event, { topic } = this, restart = isRestart(event);
    if (offset !== this.offset + 1 && !restart) throw expiredError(topic);
    this.offset = offset;
    if (offset === 1 || restart) this.numbered = offset === 1 && id.endsWith(".1");
    if (end ? data === "failed" : type === "failed") throw failedError(topic);
    if (end || restart) return ""; // anyone may stop a stream, so the id of an end has no number
    if (type === ERASED_TYPE) throw malformed(`event ${offset} of the stream ${topic} was erased`);
    const numbered = this.numbered || this.stem && id.startsWith(this.stem); // a replaced writer's chunk can follow the restart
    if (numbered && !id.endsWith(`.${offset}`)) {
      throw malformed(`the stream ${topic} has lost a chunk or has a second writer: its first id ends with .1, but event ${offset} has the id ${JSON.stringify(id)}`);
    }
    if (offset === 1 && type !== "start" && !this.numbered) throw malformed(`the stream ${topic} has no start event; its topic may have been deleted while it was written`);
    if (type === "start" && offset !== 1) throw malformed(`the stream ${topic} starts again at event ${offset}; give each stream a new topic`);
    if (type === "start" || type === "heartbeat") return "";
    if (typeof data !== "string") throw malformed(`event ${offset} of the stream ${topic} is not a string; publish each chunk as text or as a JSON string`);
    return data;
  }
}

/** @param {string} message */
function malformed(message) { return new PushdError("stream_failed", message, 502); }
