import { onAbort, sleep } from "./wire.js";

/** @import { Client } from "./pushd.js" */
/** @import { Tokens } from "./tokens.js" */

const TOKEN_ROUNDS = 2; // the first token may turn out to have expired

/** Holds publishes back until the subscriptions before them have taken effect, so that those receive what the publishes cause. */
export class Barrier {
  /** @type {Set<AbortSignal>} of the starting subscriptions that no publish waits for yet */
  starting = new Set();
  /** @type {Set<AbortSignal>} of those that a publish could not wait for, because getToken failed */
  tokenless = new Set();
  /** @type {Promise<void> | undefined} what the last publish waits for */
  waiting;

  /** @param {Client} client */
  constructor(client) { this.client = client; }

  /** @param {AbortSignal} started aborts when a subscription has taken effect, failed or closed */
  add(started) {
    if (started.aborted) return;
    this.starting.add(started);
    onAbort(started, () => [this.starting, this.tokenless].forEach((set) => set.delete(started)));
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

  /** Waits at most timeoutMs from when there is a token, which the publish needs too. @param {AbortSignal[]} signals */
  async awaitAll(signals) {
    const { tokens, options } = this.client;
    for (let round = 0, token; round < TOKEN_ROUNDS && token !== tokens.token && signals.some((signal) => !signal.aborted); round++) {
      try {
        token = await tokens.current();
      } catch {
        for (const signal of signals) if (!signal.aborted) this.tokenless.add(signal);
        return; // so that the publish fails and retries as it does without subscriptions
      }
      await Promise.all(signals.map((signal) => sleep(options.timeoutMs, signal)));
    }
  }

  /**
   * Precedes each attempt of a publish. If it gets a token at last, the subscriptions that lacked one go first.
   * @param {Tokens} tokens of the publish
   */
  async beforeAttempt(tokens) {
    if (!this.tokenless.size || tokens !== this.client.tokens) return;
    await tokens.current();
    const signals = [...this.tokenless];
    await Promise.all(signals.map((signal) => sleep(this.client.options.timeoutMs, signal)));
    for (const signal of signals) this.tokenless.delete(signal);
  }

  /** Detaches later publishes from the subscriptions of a closed client, whose token may never arrive. */
  release() { this.waiting = undefined; }
}
