import { MAX_BACKLOG, MAX_SUBSCRIPTIONS, Reader } from "./socket.js";
import { TimeLimit, Unproxied, asPushdError, backoff, chunks, parse, replyError, sleep } from "./wire.js";

/** @import { Client, Transport } from "./pushd.js" */
/** @import { Subscription } from "./subscription.js" */

/**
 * @typedef {object} Exchange one request of a shared stream
 * @property {Reader[]} readers in the order of the subscribe parameters
 * @property {Set<Reader>} opening those that the node has not confirmed or refused yet
 * @property {number} waitMs of a long poll
 * @property {AbortController} aborter
 * @property {string} token
 * @property {boolean} [active] it has brought events
 */

const MAX_URL_LENGTH = 7000; // common proxies accept 8 KiB
const CURSOR_ROOM = 64, TOPIC_ROOM = 16; // estimated characters of a cursor, and more per topic
const POLLED_SIZE = 100; // what the end of a poll counts in a backlog
const OVERLAP_MS = 200; // for ephemeral events that are still in transit on a replaced stream
const UNSHARED_MS = 600000; // before sharing is tried again after a refusal

/**
 * An SSE stream or a series of polls that carries several subscriptions, each with its own cursor. A request cannot be
 * changed, so it is replaced when subscriptions come and go. A replaced stream supplies ephemeral events until its successor is open.
 */
export class SharedStream extends Unproxied {
  /** @type {Map<Reader, string>} the cursor after what each reader has received */
  cursors = new Map();
  /** @type {Exchange | undefined} */
  current;
  /** @type {Exchange | undefined} */
  replaced;
  /** @type {Map<string, Exchange>} which stream has delivered each ephemeral event of the overlap */
  overlap = new Map();
  outdated = false; // the current request does not match the readers

  /** @param {Client} client @param {Subscription} first */
  constructor(client, first) {
    super();
    this.client = client;
    this.via = first.via;
    this.pollMs = first.pollMs;
    client.streams.add(this);
  }

  /** @param {Subscription} sub @param {Transport} via */
  takes(sub, via) {
    if (via !== this.via || via === "poll" && sub.pollMs !== this.pollMs || this.cursors.size >= MAX_SUBSCRIPTIONS) return false;
    return [...this.cursors.keys()].reduce((sum, r) => sum + urlLength(r.sub), urlLength(sub)) <= MAX_URL_LENGTH;
  }

  /** @param {Subscription} sub */
  join(sub) {
    const reader = new Reader(sub, 0);
    this.cursors.set(reader, sub.cursor);
    this.reopen();
    return reader;
  }

  /** @param {Reader} reader @param {boolean} [removed] the node has removed the subscription itself */
  leave(reader, removed) {
    if (!this.cursors.delete(reader)) return;
    reader.push(undefined);
    if (!this.cursors.size) this.end();
    else if (!removed) this.reopen();
  }

  /** Replaces the request, once for all changes of this task. One that is still opening finishes first, so that constant changes starve nobody. */
  reopen() {
    this.outdated = true;
    if (this.timer || this.current?.opening.size && !this.current.waitMs) return;
    this.timer = setTimeout(() => {
      this.timer = undefined;
      this.outdated = false;
      this.overlap.clear();
      if (this.via === "sse") this.replaced = this.current;
      else this.current?.aborter.abort();
      this.run();
    });
  }

  /** Reads until the request is replaced or fails. */
  async run() {
    for (let waitMs = 0; ;) {
      const readers = [...this.cursors.keys()], { base } = this.client;
      /** @type {Exchange} */
      const x = this.current = { readers, opening: new Set(readers), waitMs, aborter: new AbortController(), token: "" };
      try {
        await this.read(x);
      } catch (err) {
        const needed = x === this.current || x === this.replaced && this.current?.opening.size; // its successor may be waiting for a token
        return needed ? this.fail(asPushdError(err, base)) : undefined;
      }
      if (x !== this.current) return;
      if (this.via !== "sse") for (const reader of readers) this.deliver(reader, { polled: { probing: this.via === "longpoll" && !waitMs } }, POLLED_SIZE);
      if (this.via === "longpoll") waitMs = Math.min(...readers.map((r) => r.sub.waitMs));
      else if (this.via === "sse") await sleep(backoff(1), x.aborter.signal); // its token has expired
      else if (!x.active) await sleep(this.pollMs, x.aborter.signal);
      if (x !== this.current || this.outdated) return;
    }
  }

  /** @param {Exchange} x */
  async read(x) {
    const { client } = this, { timeoutMs, pingMs } = client.options, sse = this.via === "sse";
    const q = new URLSearchParams(x.readers.map((r) => ["subscribe", String(r.sub.query({ after: this.cursors.get(r) }))]));
    if (x.waitMs) q.set("wait", x.waitMs + "ms");
    for (const { sub } of x.readers) sub.base = client.base;
    const { signal } = x.aborter, limit = new TimeLimit(x.waitMs + timeoutMs, signal);
    try {
      const r = await client.open("/v1/events?" + q, { signal, headers: { Accept: sse ? "text/event-stream" : "application/x-ndjson" } }, limit);
      x.token = client.token;
      client.hasShared = true;
      let rest = "";
      for await (const chunk of chunks(r, limit, () => timeoutMs + (sse && !x.opening.size ? pingMs : x.waitMs))) {
        const lines = (rest + chunk).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) if (/^(data: )?\{/.test(line)) this.receive(x, parse(line.slice(line.indexOf("{"))), line.length);
      }
      if (x.opening.size) throw new Error("the stream ended before it began");
    } finally {
      limit.end();
    }
  }

  /** @param {Exchange} x @param {any} p @param {number} size */
  receive(x, p, size) {
    const reader = x.readers[(p.id ?? p.sub) - 1];
    if (p.event && !p.event.cursor) return this.isRepeat(x, p.event, reader) || this.deliver(reader, p, size);
    if (x !== this.current) return;
    if (!reader) return this.notice(x, p);
    x.active ||= !!(p.event || p.gap || p.position);
    this.deliver(reader, p, size);
    if (p.error || p.ended) this.leave(reader, true);
    if (!x.opening.delete(reader) || x.opening.size) return;
    if (this.replaced) this.timer = setTimeout(() => this.settle(), OVERLAP_MS);
    else this.settle();
  }

  /** Completes a replacement, and starts the next one if it is due. */
  settle() {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.replaced?.aborter.abort();
    this.replaced = undefined;
    if (this.outdated && this.cursors.size) this.reopen();
  }

  /** Whether the other stream of an overlap has delivered an ephemeral event. @param {Exchange} x @param {any} event @param {Reader} reader */
  isRepeat(x, { topic, id, time }, reader) {
    const key = [this.current?.readers.indexOf(reader), topic, time, id].join(), by = this.overlap.get(key) ?? x;
    if (this.replaced) this.overlap.set(key, by);
    return by !== x;
  }

  /** Handles a message about the whole request. @param {Exchange} x @param {any} p */
  notice(x, p) {
    const { tokens } = this.client;
    if (p.error) throw replyError(p.error);
    if (p.token && tokens.drop(x.token)) tokens.current().catch((err) => x.readers[0].sub.report(err)); // for the next request
    if (!p.drain) return;
    for (const reader of x.readers) this.deliver(reader, p);
    this.end();
  }

  /** @param {Reader} reader @param {any} p */
  deliver(reader, p, size = 0) {
    if (!this.cursors.has(reader)) return;
    const { cursor } = p.event ?? p.subscribed ?? p.position ?? p;
    if (cursor) this.cursors.set(reader, cursor);
    reader.push(p, size);
    if (reader.size > MAX_BACKLOG) this.leave(reader); // it resumes from its cursor when it has caught up
  }

  /** Some proxies refuse such requests; the subscriptions then connect separately. @param {any} err */
  fail(err) {
    const refused = [400, 414, 431].includes(err.status) || err.fromProxy && !err.temporary && !this.client.hasShared;
    if (refused) this.client.unsharedUntil = Date.now() + UNSHARED_MS;
    this.end(refused ? { again: true } : { failure: err });
  }

  /** @param {any} [last] the last message for each reader */
  end(last) {
    this.client.streams.delete(this);
    clearTimeout(this.timer);
    for (const x of [this.current, this.replaced]) x?.aborter.abort();
    this.current = this.replaced = undefined;
    for (const reader of this.cursors.keys()) reader.push(last);
    this.cursors.clear();
  }
}

/** The characters that a subscription adds to the URL. @param {Subscription} sub */
function urlLength(sub) {
  return ("&subscribe=" + encodeURIComponent(String(sub.query({ after: "" })))).length + Math.max(sub.cursor.length, CURSOR_ROOM + TOPIC_ROOM * sub.topics.length);
}
