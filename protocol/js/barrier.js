import { onAbort, sleep } from "./wire.js";

/** @import { Client } from "./pushd.js" */
/** @import { Subscription } from "./subscription.js" */
/** @import { Tokens } from "./tokens.js" */

const TOKEN_ROUNDS = 2; // the first token may turn out to have expired
const REQUESTS = 2; // a subscription's first connection, and the poll that follows its timeout
const RELATIVE_START = /^(|latest|-\d+|@.*)$/; // a cursor may begin with "-" too

/** Decides which subscriptions a publish waits for: those that could miss it. */
export class Barriers {
  /** @param {Client} client */
  constructor(client) {
    this.forAll = new Barrier(client);
    this.forEphemeral = new Barrier(client);
  }

  /** A subscription from earliest or a cursor gets every stored event. But a publish may lead to a look at who is present. @param {Subscription} sub */
  add(sub) {
    const barrier = sub.options.presence || RELATIVE_START.test(sub.cursor) ? this.forAll : this.forEphemeral;
    barrier.add(sub.starting.signal);
  }

  /** What a publish that is called now must wait for, if anything. @param {boolean} ephemeral @returns {Promise<unknown> | undefined} */
  wait(ephemeral) { return both(this.forAll.wait(), ephemeral ? this.forEphemeral.wait() : undefined); }

  /** What an attempt of a publish must wait for, if anything. @param {boolean} ephemeral @param {Tokens} tokens @returns {Promise<unknown> | undefined} */
  beforeAttempt(ephemeral, tokens) { return both(this.forAll.beforeAttempt(tokens), ephemeral ? this.forEphemeral.beforeAttempt(tokens) : undefined); }

  /** Whether a publish has waited for a subscription that has not started yet. @param {Subscription} sub */
  awaits(sub) { return [this.forAll, this.forEphemeral].some(({ awaited }) => awaited.has(sub.starting.signal)); }

  release() {
    this.forAll.release();
    this.forEphemeral.release();
  }
}

/** Holds publishes back until the subscriptions before them have taken effect, so that those receive what the publishes cause. */
export class Barrier {
  /** @type {Set<AbortSignal>} of the starting subscriptions that no publish waits for yet */
  starting = new Set();
  /** @type {Set<AbortSignal>} of those that a publish could not wait for, because getToken failed */
  tokenless = new Set();
  /** @type {Set<AbortSignal>} of the starting subscriptions that a publish has waited for */
  awaited = new Set();
  /** @type {Promise<void> | undefined} what the last publish waits for */
  waiting;

  /** @param {Client} client */
  constructor(client) { this.client = client; }

  /** @param {AbortSignal} started aborts when a subscription has taken effect, failed or closed */
  add(started) {
    if (started.aborted) return;
    this.starting.add(started);
    onAbort(started, () => [this.starting, this.tokenless, this.awaited].forEach((set) => set.delete(started)));
  }

  /**
   * What a publish that is called now must wait for, if anything. It stays the same until the next subscription.
   * @returns {Promise<void> | undefined}
   */
  wait() {
    if (!this.starting.size) return this.waiting;
    const started = this.awaitAll([...this.starting]);
    this.starting.clear();
    /** @type {Promise<void>} */
    const waiting = Promise.all([this.waiting, started]).then(() => {
      if (this.waiting === waiting) this.waiting = undefined;
    });
    return this.waiting = waiting;
  }

  /** Limits the wait from when there is a token, which the publish needs too. @param {AbortSignal[]} signals */
  async awaitAll(signals) {
    const { tokens } = this.client;
    for (let round = 0, token; round < TOKEN_ROUNDS && token !== tokens.token && signals.some((signal) => !signal.aborted); round++) {
      try {
        token = await tokens.current();
      } catch {
        for (const signal of signals) if (!signal.aborted) this.tokenless.add(signal);
        return; // so that the publish fails and retries as it does without subscriptions
      }
      await this.awaitRequests(signals);
    }
  }

  /** Waits until the subscriptions have started, or their requests must have timed out. @param {AbortSignal[]} signals */
  async awaitRequests(signals) {
    for (const signal of signals) if (!signal.aborted) this.awaited.add(signal);
    await Promise.all(signals.map((signal) => sleep(REQUESTS * this.client.options.timeoutMs, signal)));
  }

  /**
   * Precedes each attempt of a publish. If it gets a token at last, the subscriptions that lacked one go first.
   * @param {Tokens} tokens of the publish @returns {Promise<void> | undefined}
   */
  beforeAttempt(tokens) { return this.tokenless.size && !tokens.closed ? this.awaitTokenless(tokens) : undefined; }

  /** @param {Tokens} tokens */
  async awaitTokenless(tokens) {
    await tokens.current();
    const signals = [...this.tokenless];
    await this.awaitRequests(signals);
    for (const signal of signals) this.tokenless.delete(signal);
  }

  /** Detaches later publishes from the subscriptions of a closed client, whose token may never arrive. */
  release() { this.waiting = undefined; }
}

/** @param {Promise<void> | undefined} first @param {Promise<void> | undefined} second @returns {Promise<unknown> | undefined} */
function both(first, second) { return first && second ? Promise.all([first, second]) : first ?? second; }
