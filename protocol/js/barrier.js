import { onAbort, sleep } from "./wire.js";

/** @import { Client } from "./pushd.js" */

const TOKEN_ROUNDS = 2; // the first token may turn out to have expired

/** Holds publishes back until the subscriptions before them have taken effect, so that those receive what the publishes cause. */
export class Barrier {
  /** @type {Set<AbortSignal>} of the starting subscriptions that no publish waits for yet */
  starting = new Set();
  /** @type {Promise<void> | undefined} what the last publish waits for */
  waiting;

  /** @param {Client} client */
  constructor(client) { this.client = client; }

  /** @param {AbortSignal} started aborts when a subscription has taken effect, failed or closed */
  add(started) {
    if (started.aborted) return;
    this.starting.add(started);
    onAbort(started, () => this.starting.delete(started));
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
      token = await tokens.current().catch(() => "");
      await Promise.all(signals.map((signal) => sleep(options.timeoutMs, signal)));
    }
  }

  /** Detaches later publishes from the subscriptions of a closed client, whose token may never arrive. */
  release() { this.waiting = undefined; }
}
