// Loads an application's state, and keeps it current with events.
//
// The subscription opens first, so its position precedes the load and no change is missed. The loaded state may already
// contain the first events; reduce must therefore ignore what it has seen, usually by comparing a version per row.

import { backoff, sleep } from "./wire.js";

/** @import { Client, FilterOptions, PushdEvent, Subscription, Transport } from "./pushd.js" */

/**
 * @template S
 * @typedef {object} LiveSnapshot
 * @property {S | undefined} state undefined until the first load; during a reload, the previous state
 * @property {"loading"|"live"|"closed"} status "closed" after close(), a permanent error or the end of all topics
 * @property {any} error why loading is being retried, or why it has closed
 */

/**
 * @template S, [T=any]
 * @typedef {object} LiveOptions
 * @property {(options: {signal: AbortSignal}) => S | Promise<S>} load reads the state from your backend; retried with backoff if it throws
 * @property {(state: S, event: PushdEvent<T>) => S} reduce returns the state after an event; if it throws, the state is loaded again
 * @property {FilterOptions["types"]} [types]
 * @property {FilterOptions["headers"]} [headers]
 * @property {Transport} [via]
 */

/**
 * Loads state, continues from the position taken before the load, and loads again after a gap.
 * @template S, [T=any]
 */
export class LiveState {
  /** Replaced on every change. @type {LiveSnapshot<S>} */
  snapshot = { state: undefined, status: "loading", error: undefined };
  /** @internal one subscription with its load */
  round = new AbortController();
  /** @internal */
  source;

  /** @param {Client} client @param {string|string[]} topics @param {LiveOptions<S, T> & {onChange?: (snapshot: LiveSnapshot<S>) => void}} options */
  constructor(client, topics, options) {
    if (typeof options?.load !== "function" || typeof options.reduce !== "function") throw new TypeError("LiveState: load and reduce must be functions");
    this.source = { client, topics, ...options };
    this.start();
  }

  /** Takes a new position and loads again, unless it has closed. */
  reload() {
    if (this.snapshot.status === "closed") return;
    this.start();
    this.set({ status: "loading" });
  }

  /** Changes the loaded state locally, such as with a row that your backend has returned. @param {(state: S) => S} change */
  update(change) {
    if (this.snapshot.state !== undefined) this.set({ state: change(this.snapshot.state) });
  }

  /** Stops, and discards the state, as client.close() does. */
  close() {
    this.round.abort();
    this.set({ state: undefined, status: "closed" });
  }

  /** @internal */
  start() {
    this.round.abort();
    const { signal } = this.round = new AbortController(), { client, topics, load: _load, reduce, onChange: _onChange, ...options } = this.source;
    /** @type {Promise<void> | undefined} */
    let loading;
    const load = () => loading ??= this.load(signal);
    /** @type {Subscription<T>} */
    const subscription = client.subscribe(topics, {
      ...options,
      after: "latest",
      onState: (state) => state === "open" && load(),
      onGap: () => signal.aborted || this.reload(),
      onError: (error) => signal.aborted || loading || this.set({ error }),
      onEvent: async (event) => {
        await load();
        try {
          if (!signal.aborted) this.set({ state: reduce(/** @type {S} */ (this.snapshot.state), event) });
        } catch (err) {
          console.error(err);
          this.reload();
        }
      },
    });
    signal.addEventListener("abort", () => subscription.close());
    // done would wait for a handler, which may wait for a load that keeps failing.
    subscription.closer.signal.addEventListener("abort", async () => {
      if (subscription.ended) await load();
      if (signal.aborted) return;
      if (!subscription.ended && !subscription.error) return this.close();
      this.round.abort();
      this.set({ status: "closed", error: subscription.error });
    });
  }

  /** @internal @param {AbortSignal} signal */
  async load(signal) {
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        const state = await this.source.load({ signal });
        if (!signal.aborted) this.set({ state, status: "live", error: undefined });
        return;
      } catch (error) {
        if (!signal.aborted) this.set({ error });
        await sleep(backoff(attempt), signal);
      }
    }
  }

  /** @internal @param {Partial<LiveSnapshot<S>>} change */
  set(change) {
    if (Object.entries(change).every(([name, value]) => value === this.snapshot[/** @type {keyof LiveSnapshot<S>} */ (name)])) return;
    this.snapshot = { ...this.snapshot, ...change };
    try {
      this.source.onChange?.(this.snapshot);
    } catch (err) {
      console.error(err);
    }
  }
}
