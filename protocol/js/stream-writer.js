// The writers of resumable streams. transcript.js has the format.
//
// A chunk is a JSON string, which keeps a surrogate pair intact that is split between chunks. While its source is silent,
// a writer publishes ephemeral heartbeats, so readers time out only if the writer is gone.

import { SILENCE_MS, failedError, findRestart, isRestart, lastRestart, restartedError } from "./transcript.js";
import { PushdError, backoff, newID, sleep } from "./wire.js";

/** @import { Client, Page, Published, PublishOptions } from "./pushd.js" */

/** @typedef {{client: Client, onStop?: (id: string) => unknown, silenceMs?: number}} WriterOptions */

const MAX_CHUNK_LENGTH = 8192; // characters per event; a longer chunk is split
const MAX_UNACKNOWLEDGED = 256; // events; then a plain writer stops reading its source
const MAX_UNSENT_LENGTH = 8 * MAX_CHUNK_LENGTH; // characters; then a restarting writer does
const JOIN_MS = 20; // between the starts of a restarting writer's requests, unless there is a backlog
const STREAM_TRIES = 10; // outlasts the election of a leader
const LONGEST_HEARTBEAT_MS = 10000; // readers may have a shorter silenceMs than the writer

/**
 * The page with the last event. A replica without a leader may not know the stream yet, which must not pass for unknown.
 * @param {Client} client @param {string} topic @param {(page: Page) => unknown} [suffices] whether a page is current enough
 * @param {number} [count] of last events @returns {Promise<Page>}
 */
export async function lastPage(client, topic, suffices = (page) => page.up_to_date || page.events.length, count = 1) {
  for (let attempt = 1; attempt <= STREAM_TRIES; attempt++) {
    const page = await client.history(topic, { after: `-${count}` });
    if (suffices(page)) return page;
    await sleep(backoff(attempt));
  }
  throw new PushdError("no_leader", `no node knows whether the stream ${topic} exists`, 503);
}

/** @param {Client} client @param {string} topic @param {string} outcome @param {number} [ifMatch] @returns {Promise<Published>} */
export function endStream(client, topic, outcome, ifMatch) { return client.end(topic, outcome, { tries: STREAM_TRIES, ifMatch }); }

/** Writes a new topic once, and ends it whatever happens. Each id ends with the event's intended offset, so chunks are sent without waiting. */
export class PlainWriter {
  writer = newID();
  offset = 0; // of the last event written
  /** @type {number | undefined} of the topic at the start */
  epoch;
  ended = new PushdError("topic_ended", "stopped", 409); // halts the writer once someone else has ended the topic

  /** @param {string} id @param {string} topic @param {WriterOptions} options */
  constructor(id, topic, options) {
    this.id = id;
    this.topic = topic;
    this.options = options;
    this.client = options.client;
  }

  /** Publishes the start. It returns nothing if the stream was stopped before it began. @returns {Promise<Published | undefined>} */
  async claim() {
    try {
      const start = await this.append(undefined, { type: "start", ifMatch: 0 });
      this.epoch = start.epoch;
      return start;
    } catch (/** @type {any} */ err) {
      if (err?.code !== "offset_mismatch" && err?.code !== "topic_ended") throw err;
      const [last] = (await lastPage(this.client, this.topic)).events;
      if (!last?.end || last.offset !== 1) throw this.existsError();
      this.stopped();
      return undefined;
    }
  }

  /**
   * Copies the source and ends the topic. It never rejects.
   * @param {ReadableStreamDefaultReader<string>} source @param {string | undefined} cursor of the start @param {(err: unknown) => void} report
   */
  async write(source, cursor, report) {
    const halt = new AbortController(), { signal } = halt, isStop = () => signal.reason?.code === "topic_ended";
    signal.addEventListener("abort", () => isStop() && this.stopped());
    const replaced = await this.run(source, cursor, halt);
    if (isStop()) return;
    if (signal.aborted) report(signal.reason);
    if (!replaced) await this.finish(signal.aborted ? "failed" : "complete");
  }

  /** Gives up before the first chunk. */
  async abandon() { await this.finish("failed"); }

  /**
   * Copies the source until it ends or halt aborts, and returns whether a restart was the cause.
   * @param {ReadableStreamDefaultReader<string>} source @param {string | undefined} cursor @param {AbortController} halt
   */
  async run(source, cursor, halt) {
    const copied = new AbortController(), restarted = restartedError(this.topic);
    halt.signal.addEventListener("abort", () => source.cancel().catch(() => {})); // not awaited: a branch of a tee waits for the other
    // A silent source publishes nothing, so only a subscription notices a stop or a restart. End events pass every filter.
    const watcher = this.client.subscribe(this.topic, {
      after: cursor ?? "earliest",
      types: "start",
      onGap() {},
      onEvent: (event) => {
        if (event.end) halt.abort(this.ended);
        else if (isRestart(event)) halt.abort(restarted);
      },
    });
    this.sendHeartbeats(copied.signal);
    await this.copy(source, halt).catch((err) => halt.abort(err));
    copied.abort();
    watcher.close();
    return halt.signal.reason === restarted;
  }

  /** @param {ReadableStreamDefaultReader<string>} source @param {AbortController} halt aborted by the first failed publish */
  async copy(source, halt) {
    /** @type {Promise<unknown>[]} */
    const unacknowledged = [], { signal } = halt;
    try {
      for (let chunk; !(chunk = await source.read()).done;) {
        const text = checkedText(chunk.value);
        for (let at = 0; at < text.length && !signal.aborted; at += MAX_CHUNK_LENGTH) {
          const data = JSON.stringify(text.slice(at, at + MAX_CHUNK_LENGTH));
          unacknowledged.push(this.append(data, { contentType: "application/json", signal }).catch((err) => halt.abort(err)));
          if (unacknowledged.length >= MAX_UNACKNOWLEDGED) await unacknowledged.shift();
        }
      }
    } finally {
      await Promise.all(unacknowledged); // what preceded a failure of the source is kept
    }
  }

  /** @param {string|undefined} data @param {PublishOptions} options @returns {Promise<Published>} */
  append(data, options) { return this.client.publish(this.topic, data, { id: `${this.writer}.${++this.offset}`, tries: STREAM_TRIES, ...options }); }

  /** The payload is empty, so that a page which appends every event's data is unaffected. @param {AbortSignal} signal */
  async sendHeartbeats(signal) {
    const intervalMs = Math.min((this.options.silenceMs ?? SILENCE_MS) / 4, LONGEST_HEARTBEAT_MS);
    while (!signal.aborted) {
      const { offset } = this;
      await sleep(intervalMs, signal);
      if (signal.aborted || offset !== this.offset) continue;
      await this.client.publish(this.topic, "", { type: "heartbeat", ack: "none", signal }).catch(() => {}); // the next one replaces it
    }
  }

  /**
   * Ends the topic. If it cannot, as without the permission end, an event that is not a chunk makes the readers fail.
   * @param {string} outcome @returns {Promise<void>}
   */
  async finish(outcome) {
    try {
      await this.endUnlessReplaced(outcome);
    } catch (err) {
      console.error(`pushd: the stream ${this.topic} could not be ended:`, err);
      await this.client.publish(this.topic, "", { type: "failed" }).catch(console.error);
    }
  }

  /** The end is conditional, because it would otherwise decide the outcome of a restart that this writer has not seen. @param {string} outcome */
  async endUnlessReplaced(outcome) {
    const { client, topic } = this;
    try {
      await endStream(client, topic, outcome, this.offset);
    } catch (/** @type {any} */ err) {
      if (err?.code !== "offset_mismatch") throw err;
      const last = await lastPage(client, topic, (page) => page.up_to_date).catch((cause) => void console.error(cause));
      const restart = last && await findRestart(client, topic).catch((cause) => void console.error(cause));
      const event = last?.events[0];
      const deleted = last && (event ? event.epoch !== this.epoch : err.lastOffset === 0); // expired events leave their offset
      if (restart || deleted) console.error(`pushd: the stream ${topic} failed:`, restart ? restartedError(topic) : this.disturbedError());
      if (!restart) await endStream(client, topic, restart === 0 && !deleted ? outcome : "failed"); // the text may be another writer's
    }
  }

  async stopped() {
    try {
      await this.options.onStop?.(this.id);
    } catch (err) {
      console.error(err);
    }
  }

  existsError() { return new PushdError("stream_exists", `the stream ${this.topic} already exists`, 409); }

  disturbedError() { return new PushdError("stream_failed", `the stream ${this.topic} was deleted or has a second writer`, 409); }
}

/**
 * Writes one attempt, which replaces the earlier ones, and leaves the topic open if it fails. Every request is conditional
 * on the offset of the previous one, so a replaced writer stores nothing. Such requests cannot be batched, so chunks are joined.
 */
export class RestartingWriter extends PlainWriter {
  restart = 0; // the offset of this attempt's restart
  requests = 0;
  unsent = "";
  /** @type {Promise<void> | undefined} while there is text to send */
  sending;

  /** Publishes the restart. It returns nothing if the stream is complete or stopped. @param {boolean} [exclusive] the topic must be new */
  async claim(exclusive) {
    try {
      const start = await this.append("restart", { type: "start", ifMatch: exclusive ? 0 : undefined });
      this.restart = this.offset;
      return start;
    } catch (/** @type {any} */ err) {
      if (err?.code === "offset_mismatch") throw this.existsError();
      if (err?.code !== "topic_ended") throw err;
      const outcome = await this.outcome();
      if (outcome === "failed" || exclusive) throw this.existsError();
      if (outcome === "stopped") this.stopped();
      return undefined;
    }
  }

  /** @type {PlainWriter["write"]} */
  async write(source, cursor, report) {
    const halt = new AbortController();
    await this.run(source, cursor, halt);
    await this.conclude(halt.signal).catch(report);
  }

  async abandon() {}

  /** Completes the stream unless it was halted. It throws unless this attempt is complete or stopped. @param {AbortSignal} halted */
  async conclude(halted) {
    if (halted.aborted && halted.reason !== this.ended) throw halted.reason;
    if (!halted.aborted) {
      const end = await this.fenced(endStream(this.client, this.topic, "complete", this.offset));
      if (!end.duplicate) return;
    }
    const outcome = await this.outcome();
    await this.checkRestart();
    if (outcome === "failed") throw failedError(this.topic);
    if (outcome === "stopped" || halted.aborted) await this.stopped();
  }

  /** @type {PlainWriter["copy"]} */
  async copy(source, halt) {
    try {
      for (let chunk; !(chunk = await source.read()).done && !halt.signal.aborted;) {
        this.unsent += checkedText(chunk.value);
        if (this.unsent) this.sending ??= this.send(halt.signal).catch((err) => halt.abort(err?.code === "topic_ended" ? this.ended : err));
        if (this.unsent.length >= MAX_UNSENT_LENGTH) await this.sending;
      }
    } finally {
      await this.sending; // what preceded a failure of the source is kept
    }
  }

  /** Stores the unsent text, and what is added meanwhile. @param {AbortSignal} signal */
  async send(signal) {
    while (this.unsent) {
      const data = JSON.stringify(this.unsent.slice(0, MAX_CHUNK_LENGTH));
      this.unsent = this.unsent.slice(MAX_CHUNK_LENGTH);
      const joining = this.unsent ? undefined : sleep(JOIN_MS, signal);
      await this.fenced(this.append(data, { contentType: "application/json", ifMatch: this.offset, signal }));
      await joining;
    }
    this.sending = undefined;
  }

  /** The ids are not numbered. @type {PlainWriter["append"]} */
  async append(data, options) {
    const stored = await this.client.publish(this.topic, data, { id: `${this.writer}-${++this.requests}`, tries: STREAM_TRIES, ...options });
    this.epoch ??= stored.epoch;
    if (stored.epoch !== this.epoch) throw this.disturbedError(); // a new topic of this name has reached the same offset
    this.offset = Number(stored.offset);
    return stored;
  }

  /** Explains the refusal of a conditional request. @param {Promise<Published>} request @returns {Promise<Published>} */
  async fenced(request) {
    try {
      return await request;
    } catch (/** @type {any} */ err) {
      if (err?.code !== "offset_mismatch") throw err;
      await this.checkRestart();
      throw this.disturbedError();
    }
  }

  async checkRestart() {
    if (await lastRestart(this.client, this.topic) > this.restart) throw restartedError(this.topic);
  }

  /** Of a topic that has ended. An end that has expired counts as a failure. @returns {Promise<"complete"|"stopped"|"failed">} */
  async outcome() {
    const [end] = (await lastPage(this.client, this.topic, (page) => page.ended || page.events[0]?.end)).events;
    if (!end || end.data === "failed") return "failed";
    return end.data === "complete" ? "complete" : "stopped";
  }
}

/** @param {unknown} chunk @returns {string} */
function checkedText(chunk) {
  if (typeof chunk !== "string") throw new TypeError("a resumable stream takes strings; pipe bytes through a TextDecoderStream");
  return chunk;
}
