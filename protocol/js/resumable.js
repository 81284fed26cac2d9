// Resumable streams with the interface of the npm package resumable-stream. transcript.js has their format, and
// stream-writer.js their writers.

import { CALLBACK, FLAG, FUNCTION, having, kind, milliseconds, numeric, record, required, signature } from "./arguments.js";
import { EVERY_TYPE } from "./filter.js";
import { PlainWriter, RestartingWriter, endStream, lastPage } from "./stream-writer.js";
import { SILENCE_MS, Transcript, closedError, expiredError, isRestart, lastRestart, restartedError } from "./transcript.js";
import { PushdError, SEGMENT, escapeSegment, onAbort, startTimer } from "./wire.js";

/** @import { Client, Page, PushdEvent } from "./pushd.js" */

/**
 * @typedef {object} ResumableStreamOptions
 * @property {Client} client it needs pub, sub, hist and end on the streams' topics
 * @property {string} [prefix] of the topics; "streams" by default
 * @property {string} [keyPrefix] the name of prefix in resumable-stream
 * @property {((writing: Promise<unknown>) => void) | null} [waitUntil] keeps a serverless function alive while it writes
 * @property {(id: string) => unknown} [onStop] called in the writer's process when its stream is stopped; abort the model here
 * @property {boolean} [replayEnded] resuming an ended stream yields its chunks instead of null
 * @property {boolean} [restart] for jobs that are retried: a writer replaces the text of a stream that has not ended, and leaves it open after a failure
 * @property {number} [silenceMs] a reader fails after so long without a chunk or the writer's heartbeat; 120000 by default
 *
 * @typedef {object} ResumableStreamContext
 * @property {(id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>} createNewResumableStream
 *   Resolves once any process can resume the stream, which is written whether or not the result is read. It fails with
 *   stream_exists if the id is taken, and returns null if the stream was stopped before it began. With restart, it returns
 *   null if the stream is complete or stopped, and the result fails with the writer's error: read it to wait for the outcome
 * @property {(id: string, skipCharacters?: number) => Promise<ReadableStream<string> | null | undefined>} resumeExistingStream
 *   All chunks from the beginning or the last restart; undefined if the stream is unknown, null if it has ended
 * @property {(id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>} resumableStream
 *   Creates the stream, or resumes it if it exists
 * @property {(id: string) => Promise<null | true | "DONE">} hasExistingStream
 * @property {(id: string) => Promise<void>} stop Ends the stream from any process. Its readers finish without an error
 */

const PREFIX = /^[\w:~@=-]+(\.[\w:~@=-]+)*\.?$/; // a wildcard would read the streams of other prefixes
const SHORT_STREAM_EVENTS = 1000; // up to which the search for a restart is too cheap to skip

const contextArguments = signature("createResumableStreamContext", {
  options: record({
    client: required(having("publish", "a pushd Client")),
    prefix: kind('a topic such as "streams" (use escapeSegment for a tenant\'s name)', (value) => (typeof value === "string" && PREFIX.test(value) ? value : undefined)),
    waitUntil: CALLBACK,
    onStop: CALLBACK,
    replayEnded: FLAG,
    restart: FLAG,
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
    createNewResumableStream: (id, makeStream, skipCharacters) => open(id).create(makeStream, skipCharacters, !options.restart),
    async resumeExistingStream(id, skipCharacters) {
      const stream = open(id);
      const tail = await lastPage(options.client, stream.topic, undefined, replayEnded ? 2 : 1); // the id of an end has no number
      const state = stateOf(tail);
      if (!state) return undefined;
      return state === "DONE" && !replayEnded ? null : stream.read(skipCharacters, undefined, plainStartID(tail));
    },
    resumableStream: (id, makeStream, skipCharacters) => open(id).create(makeStream, skipCharacters, true).catch(async (err) => {
      if (err?.code !== "stream_exists") throw err;
      return await context.resumeExistingStream(id, skipCharacters) ?? null;
    }),
    hasExistingStream: async (id) => stateOf(await lastPage(options.client, open(id).topic)),
    stop: async (id) => void await endStream(options.client, open(id).topic, "stopped"),
  };
  return /** @type {any} */ (Object.fromEntries(Object.entries(METHODS).map(([name, parameters]) => {
    const check = signature(name, parameters);
    return [name, async (/** @type {unknown[]} */ ...args) => /** @type {any} */ (context)[name](...check(args))];
  })));
}

/** @param {Page} tail a stream's last events @returns {null | true | "DONE"} */
function stateOf({ events, ended }) { return ended || events.at(-1)?.end ? "DONE" : events.length > 0 || null; }

/**
 * Returns the id that a long stream starts with if one plain writer has written all of it. A restart would have shifted
 * that writer's numbers away from the offsets.
 * @param {Page} tail the stream's last events @returns {string | undefined}
 */
function plainStartID({ events }) {
  const last = events.filter(({ end }) => !end).pop();
  if (!last || isRestart(last) || Number(last.offset) <= SHORT_STREAM_EVENTS) return undefined;
  return last.id.endsWith(`.${last.offset}`) ? last.id.replace(/\d+$/, "1") : undefined;
}

/**
 * @typedef {object} Attempt what a writer's own reader knows
 * @property {number} restart the offset of the writer's restart; 0 for a plain writer
 * @property {AbortSignal} [failed] aborts with an error that the topic does not show
 */

/** The topic of one stream. */
class StoredStream {
  /** @param {string} id @param {string} topic @param {ResumableStreamOptions} options */
  constructor(id, topic, options) {
    this.id = id;
    this.topic = topic;
    this.options = options;
    this.client = options.client;
  }

  /**
   * Claims the topic and starts writing. It returns null if there is nothing left to write.
   * @param {() => ReadableStream<string>} makeStream @param {number | undefined} skipCharacters @param {boolean} exclusive the topic must be new
   */
  async create(makeStream, skipCharacters, exclusive) {
    const { restart, waitUntil } = this.options, writer = new (restart ? RestartingWriter : PlainWriter)(this.id, this.topic, this.options);
    const start = await writer.claim(exclusive);
    if (!start) return null;
    let source;
    try {
      source = makeStream().getReader();
    } catch (err) {
      await writer.abandon();
      throw err;
    }
    const failure = new AbortController();
    const stream = this.read(skipCharacters, restart ? { restart: writer.offset, failed: failure.signal } : { restart: 0 });
    const writing = writer.write(source, start.cursor, (err) => {
      if (!restart || !stream.locked) console.error(`pushd: the stream ${this.topic} failed:`, err);
      failure.abort(err);
    });
    waitUntil?.(writing);
    return stream;
  }

  /**
   * A stream of all chunks, which subscribes when it is first read.
   * @param {number} [skipCharacters] @param {Attempt} [own] @param {string} [startID] from plainStartID @returns {ReadableStream<string>}
   */
  read(skipCharacters = 0, own = undefined, startID = undefined) {
    const cancelled = new AbortController(), chunks = this.chunks(skipCharacters, cancelled.signal, own, startID);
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

  /** @param {number} skip characters @param {AbortSignal} cancelled @param {Attempt} [own] @param {string} [startID] @returns {AsyncGenerator<string, void>} */
  async *chunks(skip, cancelled, own, startID) {
    if (own?.failed?.aborted) throw own.failed.reason;
    const { client, topic, options: { silenceMs = SILENCE_MS } } = this;
    let /** @type {unknown} */ failure = closedError(topic), /** @type {Transcript | undefined} */ transcript;
    let lastHarmless = skip > 0 ? 2 : Infinity; // a restart after this offset may replace text that the caller has; a queued job's is at 2
    const subscription = client.subscribe(topic, { after: "earliest", types: EVERY_TYPE, onGap: async (gap) => (await locate()).survives(gap) || fail(expiredError(topic)) });
    /** @type {number | Promise<number> | undefined} the offset at which the text begins */
    let restart = own?.restart;
    /** @type {(first?: PushdEvent) => Promise<Transcript>} */
    const locate = async (first) => {
      const plain = first?.offset === 1 && first.id === startID && !isRestart(first);
      restart ??= plain ? 0 : lastRestart(client, topic, subscription.closer.signal);
      return new Transcript(topic, await restart);
    };
    if (!startID) locate(); // the search is certain, so it runs while the subscription opens
    /** @type {(err: unknown) => void} */
    const fail = (err) => { failure = err; subscription.close(); };
    const watch = () => silenceMs < Infinity && startTimer(() => fail(new PushdError("stream_stalled", `the stream ${topic} was silent for ${silenceMs} ms; its writer may have crashed`, 504)), silenceMs);
    let timer = watch();
    onAbort(cancelled, () => subscription.close());
    onAbort(own?.failed, () => fail(own?.failed?.reason));
    try {
      for await (const event of subscription) {
        clearTimeout(timer);
        transcript ??= await locate(event);
        if (subscription.closed) break;
        if (transcript.includes(event)) {
          if (isRestart(event) && Number(event.offset) > Math.min(lastHarmless, own?.restart ?? Infinity)) throw restartedError(topic);
          const text = transcript.read(event);
          if (event.end) return;
          if (text) lastHarmless = 0;
          if (text.length > skip) yield text.slice(skip);
          skip = Math.max(0, skip - text.length);
        }
        timer = watch();
      }
      throw subscription.error ?? (subscription.ended ? expiredError(topic) : failure);
    } finally {
      clearTimeout(timer);
    }
  }
}
