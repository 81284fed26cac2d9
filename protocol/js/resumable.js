// Resumable streams with the interface of the npm package resumable-stream.
//
// A stream is a topic: a start event, a JSON string per chunk, and an end event with the outcome. JSON keeps a surrogate
// pair intact that is split between chunks. This writer ends each event's id with its intended offset, so readers notice
// a lost chunk; other writers need not. protocol/wire/testdata/streams.json has the format's test vectors.
// While its source is silent, a writer publishes ephemeral heartbeats, so readers time out only if the writer is gone.

import { CALLBACK, FLAG, FUNCTION, having, kind, milliseconds, numeric, record, required, signature } from "./arguments.js";
import { PushdError, SEGMENT, backoff, escapeSegment, newID, sleep, startTimer } from "./wire.js";

/** @import { Client, PushdEvent } from "./pushd.js" */

/**
 * @typedef {object} ResumableStreamOptions
 * @property {Client} client it needs pub, sub, hist and end on the streams' topics
 * @property {string} [prefix] of the topics; "streams" by default
 * @property {string} [keyPrefix] the name of prefix in resumable-stream
 * @property {((writing: Promise<unknown>) => void) | null} [waitUntil] keeps a serverless function alive while it writes
 * @property {(id: string) => unknown} [onStop] called in the writer's process when its stream is stopped; abort the model here
 * @property {boolean} [replayEnded] resuming an ended stream yields its chunks instead of null
 * @property {number} [silenceMs] a reader fails after so long without a chunk or the writer's heartbeat; 120000 by default
 *
 * @typedef {object} ResumableStreamContext
 * @property {(id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>} createNewResumableStream
 *   Resolves once any process can resume the stream, which is written whether or not the result is read. It fails with
 *   stream_exists if the id is taken, and returns null if the stream was stopped before it began
 * @property {(id: string, skipCharacters?: number) => Promise<ReadableStream<string> | null | undefined>} resumeExistingStream
 *   All chunks from the beginning; undefined if the stream is unknown, null if it has ended
 * @property {(id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>} resumableStream
 *   Creates the stream, or resumes it if it exists
 * @property {(id: string) => Promise<null | true | "DONE">} hasExistingStream
 * @property {(id: string) => Promise<void>} stop Ends the stream from any process. Its readers finish without an error
 */

const MAX_CHUNK_LENGTH = 8192; // characters per event; a longer chunk is split
const MAX_UNACKNOWLEDGED = 256; // events; then the writer stops reading its source
const STREAM_TRIES = 10; // outlasts the election of a leader
const SILENCE_MS = 120000;
const LONGEST_HEARTBEAT_MS = 10000; // readers may have a shorter silenceMs than the writer
const PREFIX = /^[\w:~@=-]+(\.[\w:~@=-]+)*\.?$/; // a wildcard would read the streams of other prefixes

const contextArguments = signature("createResumableStreamContext", {
  options: record({
    client: required(having("publish", "a pushd Client")),
    prefix: kind('a topic such as "streams" (use escapeSegment for a tenant\'s name)', (value) => (typeof value === "string" && PREFIX.test(value) ? value : undefined)),
    waitUntil: CALLBACK,
    onStop: CALLBACK,
    replayEnded: FLAG,
    silenceMs: milliseconds(1),
  }, { aliases: { keyPrefix: "prefix" }, refused: [[/prefix|^(namespace|tenant|scope)/, "separate streams with prefix", "prefix"]] }),
});

const COUNT = numeric("a number of characters", (n) => n >= 0);

/** @type {import("./arguments.js").Kind} NaN is what parseInt makes of a missing parameter */
const SKIP = (value, at, given) => (value ? Math.floor(COUNT(value, at, given)) : 0);

/** The parameters of a context's methods. */
const METHODS = {
  createNewResumableStream: { id: SEGMENT, makeStream: required(FUNCTION), skipCharacters: SKIP },
  resumeExistingStream: { id: SEGMENT, skipCharacters: SKIP },
  resumableStream: { id: SEGMENT, makeStream: required(FUNCTION), skipCharacters: SKIP },
  hasExistingStream: { id: SEGMENT },
  stop: { id: SEGMENT },
};

/** @param {ResumableStreamOptions} options @returns {ResumableStreamContext} */
export function createResumableStreamContext(options) {
  if (options?.prefix && options.keyPrefix && options.prefix !== options.keyPrefix) { // either one may be what separates tenants
    throw new TypeError("createResumableStreamContext: keyPrefix is another name for prefix; pass only prefix");
  }
  [options] = contextArguments(arguments);
  const { prefix = "streams", replayEnded } = options;
  const open = (/** @type {string} */ id) => new StoredStream(id, `${prefix.replace(/\.$/, "")}.${escapeSegment(id)}`, options);
  /** @type {ResumableStreamContext} */
  const context = {
    async createNewResumableStream(id, makeStream, skipCharacters) {
      const stream = open(id);
      return await stream.create(makeStream) ? stream.read(skipCharacters) : null;
    },
    async resumeExistingStream(id, skipCharacters) {
      const stream = open(id), state = await stream.state();
      if (!state) return undefined;
      return state === "DONE" && !replayEnded ? null : stream.read(skipCharacters);
    },
    resumableStream: (id, makeStream, skipCharacters) => context.createNewResumableStream(id, makeStream, skipCharacters).catch(async (err) => {
      if (err?.code !== "stream_exists") throw err;
      return await context.resumeExistingStream(id, skipCharacters) ?? null;
    }),
    hasExistingStream: async (id) => open(id).state(),
    stop: async (id) => void await open(id).end("stopped"),
  };
  return /** @type {any} */ (Object.fromEntries(Object.entries(METHODS).map(([name, parameters]) => {
    const check = signature(name, parameters);
    return [name, async (/** @type {unknown[]} */ ...args) => /** @type {any} */ (context)[name](...check(args))];
  })));
}

/** The topic of one stream. */
class StoredStream {
  /** @param {string} id @param {string} topic @param {ResumableStreamOptions} options */
  constructor(id, topic, options) {
    this.id = id;
    this.topic = topic;
    this.options = options;
    this.client = options.client;
    this.writer = newID();
    this.offset = 0; // of the last event written
  }

  /** The page with the last event. A replica without a leader may not know the stream yet, which must not pass for unknown. */
  async lastPage() {
    for (let attempt = 1; attempt <= STREAM_TRIES; attempt++) {
      const page = await this.client.history(this.topic, { after: "-1" });
      if (page.up_to_date || page.events.length) return page;
      await sleep(backoff(attempt));
    }
    throw new PushdError("no_leader", `no node knows whether the stream ${this.topic} exists`, 503);
  }

  /** @returns {Promise<null | true | "DONE">} */
  async state() {
    const { events, ended } = await this.lastPage();
    return ended || events.at(-1)?.end ? "DONE" : events.length > 0 || null;
  }

  /** @param {string} outcome */
  end(outcome) { return this.client.end(this.topic, outcome, { tries: STREAM_TRIES }); }

  /** @param {string|undefined} data @param {import("./pushd.js").PublishOptions} options */
  append(data, options) { return this.client.publish(this.topic, data, { id: `${this.writer}.${++this.offset}`, tries: STREAM_TRIES, ...options }); }

  /** Claims the topic and starts writing; false if it was stopped before it began. @param {() => ReadableStream<string>} makeStream */
  async create(makeStream) {
    let start, source;
    try {
      start = await this.append(undefined, { type: "start", ifMatch: 0 });
    } catch (/** @type {any} */ err) {
      if (err?.code !== "offset_mismatch" && err?.code !== "topic_ended") throw err;
      const [last] = (await this.lastPage()).events;
      if (!last?.end || last.offset !== 1) throw new PushdError("stream_exists", `the stream ${this.topic} already exists`, 409);
      this.stopped();
      return false;
    }
    try {
      source = makeStream().getReader();
    } catch (err) {
      await this.finish("failed");
      throw err;
    }
    const writing = this.write(source, start.cursor);
    this.options.waitUntil?.(writing);
    return true;
  }

  async stopped() {
    try {
      await this.options.onStop?.(this.id);
    } catch (err) {
      console.error(err);
    }
  }

  /** Copies the source and ends the topic. It never rejects. @param {ReadableStreamDefaultReader<string>} source @param {string} [cursor] */
  async write(source, cursor = "earliest") {
    const halt = new AbortController(), { signal } = halt;
    const stop = new PushdError("topic_ended", "stopped", 409), isStop = () => signal.reason?.code === stop.code;
    signal.addEventListener("abort", () => {
      if (isStop()) this.stopped();
      source.cancel().catch(() => {}); // not awaited: a branch of a tee waits for the other
    });
    // A silent source publishes nothing, so only a subscription notices a stop. End events pass every filter.
    const watcher = this.client.subscribe(this.topic, { after: cursor, types: "start", onGap() {}, onEvent: ({ end }) => end && halt.abort(stop) });
    const copied = new AbortController();
    this.sendHeartbeats(copied.signal);
    await this.copy(source, halt).catch((err) => halt.abort(err));
    copied.abort();
    watcher.close();
    if (isStop()) return;
    if (signal.aborted) console.error(`pushd: the stream ${this.topic} failed:`, signal.reason);
    await this.finish(signal.aborted ? "failed" : "complete");
  }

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

  /** Ends the topic. If it cannot, as without the permission end, an event that is not a chunk makes the readers fail. @param {string} outcome */
  async finish(outcome) {
    try {
      await this.end(outcome);
    } catch (err) {
      console.error(`pushd: the stream ${this.topic} could not be ended:`, err);
      await this.client.publish(this.topic, "", { type: "failed" }).catch(console.error);
    }
  }

  /** @param {ReadableStreamDefaultReader<string>} source @param {AbortController} halt aborted by the first failed publish */
  async copy(source, halt) {
    /** @type {Promise<unknown>[]} */
    const unacknowledged = [], { signal } = halt;
    try {
      for (let chunk; !(chunk = await source.read()).done;) {
        if (typeof chunk.value !== "string") throw new TypeError("a resumable stream takes strings; pipe bytes through a TextDecoderStream");
        for (let at = 0; at < chunk.value.length && !signal.aborted; at += MAX_CHUNK_LENGTH) {
          const data = JSON.stringify(chunk.value.slice(at, at + MAX_CHUNK_LENGTH));
          unacknowledged.push(this.append(data, { contentType: "application/json", signal }).catch((err) => halt.abort(err)));
          if (unacknowledged.length >= MAX_UNACKNOWLEDGED) await unacknowledged.shift();
        }
      }
    } finally {
      await Promise.all(unacknowledged); // what preceded a failure of the source is kept
    }
  }

  /** A stream of all chunks, which subscribes when it is first read. @returns {ReadableStream<string>} */
  read(skipCharacters = 0) {
    const cancelled = new AbortController(), chunks = this.chunks(skipCharacters, cancelled.signal);
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (cancelled.signal.aborted) return;
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: () => cancelled.abort(),
    }, { highWaterMark: 0 });
  }

  /** @param {number} skip characters @param {AbortSignal} cancelled @returns {AsyncGenerator<string, void>} */
  async *chunks(skip, cancelled) {
    const { topic, options: { silenceMs = SILENCE_MS } } = this;
    const expired = new PushdError("events_gone", `part of the stream ${topic} has expired or was deleted; a retention policy keeps it: ` +
      `pushctl policies set '${topic.replace(/[^.]*$/, "**")}' --max-events unlimited`, 410);
    let failure = new PushdError("closed", `the client was closed while it read the stream ${topic}`, 400), offset = 0, numbered = false;
    const subscription = this.client.subscribe(topic, { after: "earliest", onGap: () => fail(expired) });
    const fail = (/** @type {PushdError} */ err) => { failure = err; subscription.close(); };
    const watch = () => silenceMs < Infinity && startTimer(() => fail(new PushdError("stream_stalled", `the stream ${topic} was silent for ${silenceMs} ms; its writer may have crashed`, 504)), silenceMs);
    let timer = watch();
    cancelled.addEventListener("abort", () => subscription.close());
    try {
      for await (const event of subscription) {
        clearTimeout(timer);
        if (event.offset !== undefined) { // ephemeral events are not part of the stream
          if (event.offset !== ++offset) throw expired;
          if (offset === 1) numbered = event.id.endsWith(".1");
          const text = textOf(event, numbered, topic);
          if (event.end) return;
          if (text.length > skip) yield text.slice(skip);
          skip = Math.max(0, skip - text.length);
        }
        timer = watch();
      }
      throw subscription.ended ? expired : failure;
    } finally {
      clearTimeout(timer);
    }
  }
}

/**
 * What a stored event adds to the text of its stream. It throws if the event fails the stream.
 * @param {PushdEvent} event @param {boolean} numbered whether the stream's ids end with their offsets @param {string} topic @returns {string}
 */
function textOf({ offset, id, type, data, end }, numbered, topic) {
  const failure = (/** @type {string} */ message) => new PushdError("stream_failed", message, 502);
  if (end ? data === "failed" : type === "failed") throw failure(`the writer of the stream ${topic} failed; see its log`);
  if (end) return ""; // anyone may stop a stream, so its id has no number
  if (numbered && !id.endsWith(`.${offset}`)) {
    throw failure(`the stream ${topic} has lost a chunk or has a second writer: its first id ends with .1, but event ${offset} has the id ${JSON.stringify(id)}`);
  }
  if (offset === 1 && type !== "start" && !numbered) throw failure(`the stream ${topic} has no start event; its topic may have been deleted while it was written`);
  if (type === "start" && offset !== 1) throw failure(`the stream ${topic} starts again at event ${offset}; give each stream a new topic`);
  if (type === "start" || type === "heartbeat") return "";
  if (typeof data !== "string") throw failure(`event ${offset} of the stream ${topic} is not a string; publish each chunk as text or as a JSON string`);
  return data;
}
