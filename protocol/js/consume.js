// The worker behind client.consume. The client imports it on first use, so that bundlers can keep it out of web pages.

import { PushdError, decode, onAbort, parse, replyError, sleep } from "./wire.js";

/** @import { Client, ConsumeOptions, LeasedEvent, Handler } from "./pushd.js" */
/** @import { Tokens } from "./tokens.js" */

const MAX_RECEIPTS = 100; // and events per pull
const PULL_WAIT_MS = 15000;
const PULL_GRACE_MS = 200; // for the last pull to return: nobody could release what an aborted one has leased
const EMPTY_PULL_MS = 50; // least time per empty pull, because a draining node does not wait
const SETTLE_MS = 30000; // how long storing a result is retried
const RECEIPT_STATUS = new Map([["bad_receipt", 400], ["no_such_consumer", 404], ["lease_lost", 409]]); // a receipt's other errors are temporary

/** One call of client.consume. */
export class ConsumerWorker {
  /** Events that are running or being settled. @type {Set<Promise<void>>} */
  running = new Set();
  /** Receipts that wait for the request in flight, by kind of request. @type {Map<string, {receipt: string, resolve: (err: any) => void}[]>} */
  queues = new Map();
  /** @type {(value?: any) => void} */
  wake = () => {};
  /** Why a result could not be stored while stopping. @type {any} */
  unsettled;
  settleFailures = 0; // requests in a row

  /** @param {Client} client @param {Tokens} tokens @param {string} name @param {Handler} handler @param {ConsumeOptions} [options] */
  constructor(client, tokens, name, handler, { concurrency = 1, leaseMs, onGap, onError, signal, ...unknown } = {}) {
    const [misnamed] = Object.keys(unknown);
    if (misnamed) throw new TypeError(`consume: unknown option ${misnamed}`);
    if (typeof name !== "string" || !/^[\w-]{1,64}$/.test(name)) throw new TypeError("consume: name must be 1 to 64 of A-Z a-z 0-9 _ -");
    if (typeof handler !== "function") throw new TypeError("consume: handler must be a function");
    if (!Number.isInteger(concurrency) || concurrency < 1) throw new TypeError("consume: concurrency must be a positive integer");
    client.checkURL();
    this.client = client;
    this.tokens = tokens;
    this.name = name;
    this.handler = handler;
    this.options = { concurrency, onGap, onError, signal };
    this.lease = leaseMs === undefined ? undefined : `${leaseMs}ms`;
  }

  /** Works until stop aborts, the client closes or an error is permanent, and then waits for the running handlers. @param {AbortController} stop */
  async run(stop) {
    const pulling = new AbortController(), signals = [this.options.signal, this.tokens.closing.signal];
    const detach = signals.map((signal) => onAbort(signal, () => stop.abort()));
    if (signals.some((signal) => signal?.aborted)) stop.abort();
    onAbort(stop.signal, () => {
      this.wake();
      sleep(PULL_GRACE_MS, pulling.signal).then(() => pulling.abort());
    });
    try {
      await this.pull(stop.signal, pulling.signal);
    } finally {
      for (const forget of detach) forget();
      pulling.abort();
      await Promise.all(this.running);
    }
    if (this.unsettled) throw this.unsettled;
  }

  /** @param {AbortSignal} stopped @param {AbortSignal} signal aborts the request */
  async pull(stopped, signal) {
    for (let failures = 0, worked = false; !stopped.aborted;) {
      const limit = Math.min(this.options.concurrency - this.running.size, MAX_RECEIPTS), began = performance.now();
      if (!limit) {
        await new Promise((resolve) => { this.wake = resolve; });
        continue;
      }
      const waitMs = worked && !failures ? PULL_WAIT_MS : 0; // a silent node is left soon
      try {
        const { events, gaps } = await this.post("pull", { limit, wait: `${waitMs}ms`, lease: this.lease }, waitMs + this.timeoutMs(failures), signal);
        if (!Array.isArray(events)) throw new PushdError("unreachable", "the response is not from pushd; check the proxy");
        for (const gap of gaps ?? []) this.tell(this.options.onGap ?? warnOfGap, gap);
        for (const event of events) this.start(event, stopped);
        [failures, worked] = [0, true];
        if (waitMs && !events.length) await sleep(Math.max(0, began + EMPTY_PULL_MS - performance.now()), stopped);
      } catch (/** @type {any} */ err) {
        if (stopped.aborted) return;
        if (!err.temporary && !(worked && err.fromProxy)) throw err;
        this.report(err);
        await sleep(this.client.pauseMs(++failures, err), stopped);
      }
    }
  }

  /** @param {LeasedEvent} event @param {AbortSignal} stopped */
  start(event, stopped) {
    const task = this.process(event, stopped).finally(() => {
      this.running.delete(task);
      this.wake();
    });
    this.running.add(task);
  }

  /** Handles one event and stores the result. @param {LeasedEvent} event @param {AbortSignal} stopped */
  async process(event, stopped) {
    const result = stopped.aborted ? { release: true } : await this.handle(event);
    if (!result) return;
    const err = await this.submit(result === true ? "ack" : "nack", result === true ? {} : result, event.receipt, AbortSignal.timeout(SETTLE_MS));
    if (err && stopped.aborted && err.code !== "lease_lost") this.unsettled = err;
    else if (err) this.report(err, event);
  }

  /**
   * Runs the handler under its lease. The result is true to acknowledge, the options of a nack, or false if the expiry has counted as the failure.
   * @param {LeasedEvent} event @returns {Promise<boolean|object>}
   */
  async handle(event) {
    const lost = new AbortController(), finished = new AbortController(), keeping = this.keep(event, lost, finished.signal);
    try {
      decode(event);
      await this.handler.call(undefined, event, { signal: lost.signal });
      return true; // even after a lost lease, which succeeds unless another worker has the event
    } catch (/** @type {any} */ err) {
      this.report(lost.signal.reason ?? err, event);
      return !lost.signal.aborted && (err?.deadLetter === true ? { dead: true } : {});
    } finally {
      finished.abort();
      await keeping; // an extension must not overtake a nack
    }
  }

  /** Extends a lease after each third of it. @param {LeasedEvent} event @param {AbortController} lost @param {AbortSignal} finished */
  async keep({ receipt, lease_ms: leaseMs = 1000 }, lost, finished) {
    const expire = () => lost.abort(new PushdError("lease_lost", "the lease expired before a node extended it", 409));
    let renewed = performance.now(), expiry = setTimeout(expire, leaseMs);
    while (!lost.signal.aborted) {
      await sleep(Math.max(0, renewed + leaseMs / 3 - performance.now()), finished);
      if (finished.aborted) break;
      renewed = performance.now();
      const err = await this.submit("extend", { lease: this.lease }, receipt, lost.signal);
      clearTimeout(expiry);
      if (err) lost.abort(err);
      else expiry = setTimeout(expire, Math.max(0, renewed + leaseMs - performance.now()));
    }
    clearTimeout(expiry);
  }

  /**
   * Sends a receipt until its result is final or signal aborts, and returns the error, if any. It retries outside the
   * queue, so that a partition without a leader does not delay the receipts of others.
   * @param {string} action @param {object} options @param {string} receipt @param {AbortSignal} signal
   */
  async submit(action, options, receipt, signal) {
    const kind = action + JSON.stringify(options);
    for (let failures = 1; ; failures++) {
      const err = await new Promise((resolve) => {
        const queue = this.queues.get(kind);
        if (queue) return queue.push({ receipt, resolve });
        this.queues.set(kind, [{ receipt, resolve }]);
        setTimeout(() => this.drain(kind, action, options)); // handlers that finish together share a request
      });
      if (!err?.temporary && !err?.fromProxy) return err;
      await sleep(this.client.pauseMs(failures, err), signal);
      if (signal.aborted) return err;
    }
  }

  /** Sends a queue in batches until it is empty. @param {string} kind @param {string} action @param {object} options */
  async drain(kind, action, options) {
    for (const queue = this.queues.get(kind) ?? []; queue.length;) {
      const batch = queue.splice(0, MAX_RECEIPTS), { base } = this.client;
      try {
        const { results } = await this.post(action, { receipts: batch.map(({ receipt }) => receipt), ...options }, this.timeoutMs(this.settleFailures));
        this.settleFailures = 0;
        if (results?.length !== batch.length) throw new PushdError("unreachable", "the response is not from pushd; check the proxy");
        batch.forEach(({ resolve }, i) => {
          const { error } = results[i], err = error && replyError({ ...error, status: RECEIPT_STATUS.get(error.code) ?? 503 });
          if (err?.temporary) this.client.leave(base); // it may be cut off from the leader
          resolve(err);
        });
      } catch (err) {
        this.settleFailures++;
        for (const { resolve } of batch) resolve(err);
      }
    }
    this.queues.delete(kind);
  }

  /** The time limit grows each time that all nodes have failed. @param {number} failures */
  timeoutMs(failures) { return this.client.options.timeoutMs * Math.min(3, 1 + Math.floor(failures / this.client.nodes.length)); }

  /** One attempt, and another if a new token may help. @param {string} action @param {object} body @param {number} timeoutMs @param {AbortSignal} [signal] */
  post(action, body, timeoutMs, signal) {
    const { client, tokens } = this, init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal };
    return client.retry(async () => parse(await (await client.exchange(`/v1/consumers/${this.name}/${action}`, init, timeoutMs, tokens)).text()), init, 1, tokens);
  }

  /** @param {any} err @param {LeasedEvent} [event] */
  report(err, event) {
    const where = event ? `, event ${event.offset} of ${event.topic}` : "";
    this.tell(this.options.onError ?? (() => console.error(`pushd: consumer ${this.name}${where}:`, err)), err, event);
  }

  /** A callback that fails does not stop the worker. @param {Function} callback @param {any[]} values */
  tell(callback, ...values) { (async () => callback(...values))().catch(console.error); }
}

/** @param {unknown} gap */
function warnOfGap(gap) { console.warn(`pushd: events are missing; pass onGap to handle this gap: ${JSON.stringify(gap)}`); }
