// Keeps each topic's publishes in call order, and behind the earlier subscriptions that could miss them.
//
// A topic has one request in flight, and the calls made meanwhile form the next batch. A node stores a batch in order and
// skips what follows a failed event, so a retry starts at that event. A request that arrives after its timeout is harmless:
// its events are deduplicated by id.
//
// An open WebSocket replaces a request for one event. Ephemeral events are pipelined on it, because it keeps their order.

import { Barriers } from "./barrier.js";
import { Publication, batchItem, batchRequest } from "./publication.js";
import { confirmSchedule } from "./schedule.js";
import { SIGNATURES } from "./signatures.js";
import { PushdError, Unproxied, mayHaveActed, newID, onAbort, query, replyError, sleep } from "./wire.js";

/** @import { Client, Published, PublishOptions, Scheduled, ScheduleOptions } from "./pushd.js" */
/** @import { Socket } from "./socket.js" */

/**
 * @typedef {object} Pending a call that has no result yet
 * @property {Publication} event
 * @property {(result: any, failed?: boolean) => void} settle
 * @property {number} failures of its topic's requests, since one succeeded or the call was made
 * @property {Promise<unknown>} [held] the subscriptions before it, until they have taken effect
 * @property {boolean} [settled]
 * @property {boolean} [alone] a batch has rejected it, and only a request of its own returns the full error
 * @property {boolean} [renewed] a new token was fetched after the call
 * @property {any} [unclear] the failure of an attempt that may have stored it
 */

/**
 * @typedef {{topic: string, data?: any} & Pick<PublishOptions, "id"|"type"|"contentType"|"headers"|"ack">} BatchEvent
 * @typedef {{error: {code: string, message: string, retry_after_ms?: number}}} BatchFailure
 */

const MAX_PENDING_CALLS = 100000;
const MAX_BATCH_EVENTS = 1000;
const MAX_BATCH_LENGTH = 1 << 18; // characters, after which a batch takes no further event

/** The queues of one client. */
export class Publisher {
  /** @type {Map<string, {done: Promise<unknown>, queue?: TopicQueue}>} the last work of each busy topic */
  tails = new Map();
  pending = 0;

  /** @param {Client} client */
  constructor(client) {
    this.client = client;
    this.barriers = new Barriers(client);
  }

  /** @param {Publication} event @returns {Promise<Published>} */
  publish(event) {
    return this.admit(() => {
      const open = this.tails.get(event.topic)?.queue, ephemeral = event.ack === "none";
      if (open && !open.finished && !open.tokens.closed) return open.add(event, this.barriers.wait(ephemeral));
      const queue = new TopicQueue(this.client), result = queue.add(event);
      this.inTurn([event.topic], ephemeral, () => queue.drain(), queue);
      return result;
    });
  }

  /** @param {unknown[]} args of Client.publish @returns {Promise<Published | Scheduled>} */
  async publishOrSchedule(args) {
    const [topic, data, options] = SIGNATURES.publish(args);
    const result = confirmSchedule(options, await this.publish(new Publication(topic, data, options, "events")));
    if (result.error) throw replyError({ ...result.error, status: 409 });
    return result;
  }

  /** @param {unknown[]} args of Client.publishBatch @returns {Promise<(Published | Scheduled | BatchFailure)[]>} */
  async publishBatch(args) {
    const [events] = /** @type {(BatchEvent & ScheduleOptions)[][]} */ (SIGNATURES.publishBatch(args));
    const encoded = Promise.all(events.map(batchItem));
    encoded.catch(() => {}); // reported in its turn
    const ephemeral = events.some((event) => event.ack === "none");
    const tries = ephemeral ? 1 : 5; // ephemeral events are not deduplicated
    const { client } = this, { tokens } = client;
    return this.inTurn(events.map((event) => String(event.topic)), ephemeral, async () => {
      const items = await encoded, { token } = tokens;
      const send = async (/** @type {string[]} */ list) => {
        const [path, init] = batchRequest(list);
        const attempt = async (/** @type {number} */ number) => {
          await this.barriers.beforeAttempt(ephemeral, tokens);
          return client.attempt(path, init, number, tokens);
        };
        return (await client.retry(attempt, init, tries, tokens)).results;
      };
      const results = await send(items), denied = [...items.keys()].filter((i) => results[i]?.error?.code === "forbidden");
      if (await tokens.renew(token, results[denied[0]]?.error)) {
        const retried = await send(denied.map((i) => items[i])).catch(({ code, message }) => denied.map(() => ({ error: { code, message } })));
        denied.forEach((i, n) => { results[i] = retried[n]; });
      }
      return results.map((/** @type {unknown} */ result, /** @type {number} */ i) => confirmSchedule(events[i], result));
    });
  }

  /**
   * All attempts have one Idempotency-Key, so a retry gets the first result and cannot cancel a later event.
   * @param {string} topic @param {string|number} key @param {Pick<PublishOptions, "tries"|"signal">} [options] @returns {Promise<boolean>}
   */
  cancel(topic, key, { tries = 5, signal } = {}) {
    const { tokens } = this.client;
    const path = `/v1/topics/${encodeURIComponent(topic)}/scheduled?${query([], { schedule_key: key })}`;
    const init = { method: "DELETE", headers: { "Idempotency-Key": newID() }, signal };
    return this.inTurn([topic], false, () => this.command(path, init, tries, tokens)).catch((err) => {
      if (err?.code === "no_such_schedule") return false;
      throw err;
    });
  }

  /**
   * Repeats a request until a node confirms it with 204, and then returns true.
   * @param {string} path @param {RequestInit} init @param {number} tries @param {import("./tokens.js").Tokens} tokens @returns {Promise<boolean>}
   */
  command(path, init, tries, tokens) {
    const { client } = this;
    const send = async (/** @type {number} */ attempt) => {
      const { status } = await client.exchange(path, init, client.options.timeoutMs * attempt, tokens);
      if (status !== 204) throw new PushdError("unreachable", "the response is not from pushd; check the proxy");
      return true;
    };
    return client.retry(send, init, tries, tokens);
  }

  /** Starts a call unless too many are pending. @template T @param {() => Promise<T>} start @returns {Promise<T>} */
  async admit(start) {
    if (this.pending >= MAX_PENDING_CALLS) throw new PushdError("overloaded", `${MAX_PENDING_CALLS} publishes are pending; await them first`);
    this.pending++;
    this.client.tokens.current().catch(() => {}); // now, because the user may change before the call's turn; the request reports a failure
    try {
      return await start();
    } finally {
      this.pending--;
    }
  }

  /**
   * Runs work after the earlier subscriptions that could miss it and the earlier publishes to these topics, and before later publishes.
   * @template T @param {string[]} topics @param {boolean} ephemeral @param {() => Promise<T>} work @param {TopicQueue} [queue] @returns {Promise<T>}
   */
  inTurn(topics, ephemeral, work, queue) {
    const start = () => {
      const result = Promise.all([this.barriers.wait(ephemeral), ...topics.map((topic) => this.tails.get(topic)?.done)]).then(work);
      const release = () => { for (const topic of topics) if (this.tails.get(topic)?.done === tail.done) this.tails.delete(topic); };
      const tail = { done: result.then(release, release), queue };
      for (const topic of topics) this.tails.set(topic, tail);
      return result;
    };
    return queue ? start() : this.admit(start); // a queue's calls are admitted one by one
  }
}

/** Consecutive publishes to one topic. */
export class TopicQueue extends Unproxied {
  /** @type {Pending[]} */
  waiting = [];
  finished = false;
  limit = MAX_BATCH_EVENTS; // adapts to rate limits and to a proxy's limit on bodies
  pause = new AbortController(); // ends the backoff when no call is left
  unsettled = 0;
  /** @type {(() => void) | undefined} extends the pipeline, while there is one */
  flush;

  /** @param {Client} client */
  constructor(client) {
    super();
    this.client = client;
    this.tokens = client.tokens;
  }

  /** @param {Publication} event @param {Promise<unknown>} [held] @returns {Promise<Published>} */
  add(event, held) {
    return new Promise((resolve, reject) => {
      const { signal } = event, abort = () => call.settle(signal?.reason, true), detach = onAbort(signal, abort);
      /** @type {Pending} */
      const call = { event, held, failures: 0, settle: (result, failed) => {
        if (call.settled) return;
        call.settled = true;
        detach();
        if (!--this.unsettled) {
          this.finished = true;
          this.pause.abort();
        }
        (failed ? reject : resolve)(result);
      } };
      this.unsettled++;
      this.waiting.push(call);
      held?.then(() => { call.held = undefined; });
      if (signal?.aborted) abort();
      this.flush?.();
    });
  }

  async drain() {
    while (!this.finished) {
      const socket = this.socketFor(this.waiting[0]);
      if (socket) await this.pipeline(socket);
      if (this.finished) return;
      const held = this.waiting.find((call) => !call.settled)?.held;
      if (held) {
        await held;
        continue;
      }
      const { calls, items } = this.take(), { token } = this.tokens;
      try {
        await this.send(calls, items);
        this.limit = Math.min(MAX_BATCH_EVENTS, Math.ceil(this.limit * 1.25));
      } catch (err) {
        this.waiting.unshift(...calls);
        await this.recover(calls, err, token);
      }
    }
  }

  /** The WebSocket for a call's first attempt, if one can replace the request. @param {Pending} call */
  socketFor({ event, failures, alone, held }) {
    const { client } = this;
    if (failures || alone || held || !event.batchable || client.options.fetch || this.unsettled > MAX_BATCH_EVENTS) return undefined;
    return [...client.sockets].find((socket) => socket.tokens.key === this.tokens.key && socket.carries(event));
  }

  /** Sends the leading ephemeral events, and those that follow meanwhile, until all have a reply. @param {Socket} socket */
  async pipeline(socket) {
    /** @type {Pending[]} a new token may allow them */
    const denied = [], { token } = this.tokens;
    let /** @type {Promise<void> | undefined} */ replies, /** @type {any} */ denial;
    this.flush = () => {
      for (let next; !denial && (next = this.waiting[0])?.event.ack === "none" && next.event.tries === 1 && this.socketFor(next) === socket;) {
        const call = /** @type {Pending} */ (this.waiting.shift());
        if (call.settled) continue;
        replies = Promise.all([replies, socket.publish(call.event).then(call.settle, (err) => {
          if (err.code !== "forbidden" || call.renewed) return call.settle(err, true);
          call.renewed = true;
          denied.push(call);
          denial = err;
        })]).then(() => {});
      }
    };
    this.flush();
    for (let awaited; awaited !== replies;) await (awaited = replies);
    this.flush = undefined;
    if (denial && await this.tokens.renew(token, denial)) this.waiting.unshift(...denied);
    else for (const call of denied) call.settle(denial, true);
  }

  /** Removes the calls of the next request from the queue. */
  take() {
    const calls = [], items = [];
    let length = 0, taken = 0;
    for (const call of this.waiting) {
      if (!call.settled) {
        const batchable = call.event.batchable && !call.alone && this.unsettled > 1;
        if (calls.length && (call.held || !batchable || call.event.ack !== calls[0].event.ack)) break;
        calls.push(call);
        length += batchable ? items[items.push(call.event.item()) - 1].length : Infinity;
      }
      taken++;
      if (calls.length >= this.limit || length > MAX_BATCH_LENGTH) break;
    }
    this.waiting.splice(0, taken);
    return { calls, items };
  }

  /** Makes one attempt, and throws its first failure. @param {Pending[]} calls @param {string[]} items */
  async send(calls, items) {
    const [{ event, failures }] = calls, single = calls.length === 1;
    const { client } = this, held = client.publisher.barriers.beforeAttempt(event.ack === "none", this.tokens);
    if (held) await held;
    const socket = single && this.socketFor(calls[0]);
    const response = await (socket ? socket.publish(event) :
      client.attempt(...single ? await event.request(client) : batchRequest(items, event.ack), failures + 1, this.tokens));
    const results = single ? [response] : response?.results;
    if (results?.length !== calls.length) throw new PushdError("unreachable", "the response to a batch is incomplete");
    calls.forEach((call, i) => results[i].error || call.settle(results[i]));
    const at = calls.findIndex((_, i) => results[i].error);
    if (at !== 0 && failures) for (const call of [...calls, ...this.waiting]) call.failures = 0;
    if (at < 0) return;
    const err = replyError(results[at].error);
    if (err.status >= 500) this.client.leave(this.client.base);
    calls[at].alone = !err.temporary;
    throw err;
  }

  /** Rejects the calls that a failure is final for, and prepares the retry of the others. @param {Pending[]} calls @param {any} err @param {string} token */
  async recover(calls, err, token) {
    const [first] = calls;
    if (err?.status === 429 || !err?.temporary && calls.length > 1) this.limit = Math.ceil(calls.length / 2);
    if (err?.temporary) return this.backOff(calls, err);
    if (calls.length > 1 || first.settled) return;
    if (!first.renewed && err?.code === "forbidden") {
      for (const call of this.waiting) call.renewed = true;
      if (await this.tokens.renew(token, err)) return;
    }
    first.settle(err, true);
  }

  /** A failure counts for queued calls too, so that an outage rejects them together. @param {Pending[]} calls @param {any} err */
  async backOff(calls, err) {
    for (const call of this.waiting) call.failures++;
    for (const call of calls) {
      if (mayHaveActed(err)) call.unclear ??= err;
      if (call.failures >= call.event.tries) call.settle(call.unclear ?? err, true);
    }
    const retried = calls.find((call) => !call.settled);
    if (retried) await sleep(this.client.pauseMs(retried.failures, err), this.pause.signal);
  }
}
