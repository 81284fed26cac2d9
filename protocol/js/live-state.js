// Loads an application's state, and keeps it current with events.
//
// The subscription opens first, so its position precedes the load and no change is missed. The loaded state may already
// contain the first events; reduce must therefore ignore what it has seen, usually by comparing a version per row.

import { FUNCTION, pick, record, required, signature } from "./arguments.js";
import { kindOf, warnOnce } from "./input.js";
import { LIVE_OPTIONS, SUBSCRIPTION_OPTIONS } from "./live-options.js";
import { CLIENT, FILTER_NAMES, OBSERVER, TOPICS } from "./signatures.js";
import { TimeLimit, abortable, backoff, onAbort, runLogged, sleep } from "./wire.js";

/** @import { Client, FilterOptions, PushdEvent, Subscription, Transport } from "./pushd.js" */

/**
 * @template S
 * @typedef {object} LiveSnapshot
 * @property {S | undefined} state undefined until the first load; during a reload, the previous state
 * @property {"loading"|"live"|"closed"} status "closed" after close(), a permanent error or the end of all topics
 * @property {any} error why loading is being retried, or why it has closed
 */

/**
 * @template S
 * @typedef {{state: S, cursor: string}} LiveInitial a state that has at least the events up to cursor
 */

/**
 * @template S, [T=any]
 * @typedef {object} LiveOptions
 * @property {(options: {signal: AbortSignal}) => S | Promise<S>} load reads the state from your backend; retried with backoff if it throws or hangs
 * @property {(state: S, event: PushdEvent<T>) => S} reduce returns the state after an event; if it throws, the state is loaded again
 * @property {LiveInitial<S> | null} [initial] from preload; it replaces the first load
 * @property {FilterOptions["types"]} [types]
 * @property {FilterOptions["headers"]} [headers]
 * @property {Transport} [via]
 */

const liveArguments = signature("LiveState", { client: CLIENT, topics: TOPICS, options: record({ ...LIVE_OPTIONS, onChange: OBSERVER }, FILTER_NAMES) });
const updateArguments = signature("update", { change: required(FUNCTION) });
const preloadArguments = signature("preload", { client: CLIENT, topics: TOPICS, load: required(FUNCTION) });

/**
 * Takes a cursor and then loads state, such as during server rendering. The client needs hist on the topics.
 * Pass the result as initial to LiveState or useLiveState, with the same topics.
 * @template S @param {Client} client @param {string|string[]} topics @param {() => S | Promise<S>} load @returns {Promise<LiveInitial<S>>}
 */
export async function preload(client, topics, load) {
  [client, topics, load] = preloadArguments(arguments);
  const { cursor } = await client.history(topics, { after: "latest", limit: 1 });
  const state = await load(), error = stateError(state, "preload");
  if (error) throw error;
  return { state, cursor };
}

/** The error for a result of load that cannot be the state. @param {unknown} state @param {string} at @returns {TypeError | undefined} */
function stateError(state, at) {
  return kindOf(state) === "Response" ? new TypeError(`${at}: load returned a Response; return its contents, such as response.json()`) : undefined;
}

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
  /** @internal @type {Subscription | undefined} once the state has every event up to its cursor */
  loaded;

  /** @param {Client} client @param {string|string[]} topics @param {LiveOptions<S, T> & {onChange?: (snapshot: LiveSnapshot<S>) => void}} options */
  constructor(client, topics, options) {
    [client, topics, options] = liveArguments(arguments);
    this.source = { ...options, client, topics };
    if (options.initial) this.snapshot = { state: options.initial.state, status: "live", error: undefined };
    this.start(options.initial?.cursor);
  }

  /** @internal From where another instance can continue without loading. @returns {LiveInitial<S> | undefined} */
  get place() {
    const { state } = this.snapshot;
    return this.loaded && state !== undefined ? { state, cursor: this.loaded.cursor } : undefined;
  }

  /** Takes a new position and loads again, unless it has closed. */
  reload() {
    if (this.snapshot.status === "closed") return;
    this.start();
    this.set({ status: "loading" });
  }

  /** Changes the loaded state locally, such as with a row that your backend has returned. @param {(state: S) => S} change */
  update(change) {
    [change] = updateArguments(arguments);
    if (this.snapshot.state === undefined) return;
    const state = change(this.snapshot.state);
    if (state === undefined) warnOnce("update: the function returned nothing, which clears the state; return the new state");
    this.set({ state });
  }

  /** Stops, and discards the state, as client.close() does. */
  close() {
    this.round.abort();
    this.set({ state: undefined, status: "closed" });
  }

  /** @internal @param {string} [cursor] of the present state, which is then not loaded */
  start(cursor) {
    this.round.abort();
    const { signal } = this.round = new AbortController(), { client, topics } = this.source;
    /** @type {Promise<void> | undefined} */
    let loading = cursor ? Promise.resolve() : undefined;
    const load = () => loading ??= this.load(signal, subscription);
    /** @type {Subscription<T>} */
    const subscription = client.subscribe(topics, {
      ...pick(this.source, SUBSCRIPTION_OPTIONS),
      after: cursor ?? "latest",
      onState: (state) => state === "open" && load(),
      onGap: () => signal.aborted || this.reload(),
      onError: (error) => signal.aborted || loading || this.set({ error }),
      onEvent: async (event) => {
        await load();
        if (!signal.aborted) this.apply(event, subscription);
      },
    });
    this.loaded = cursor ? subscription : undefined;
    signal.addEventListener("abort", () => subscription.close());
    // done would wait for a handler, which may wait for a load that keeps failing.
    subscription.closer.signal.addEventListener("abort", async () => {
      if (subscription.ended) await load();
      if (signal.aborted) return;
      if (!subscription.ended && !subscription.error) return this.close();
      if (cursor && subscription.error && !subscription.proven) {
        warnOnce(`LiveState: loading again, because the initial cursor was refused with ${subscription.error.code}; take it for the same topics`);
        return this.reload();
      }
      this.round.abort();
      this.set({ status: "closed", error: subscription.error });
    });
  }

  /** @internal @param {PushdEvent<T>} event @param {Subscription} subscription */
  apply(event, subscription) {
    try {
      const { reduce } = this.source, before = /** @type {S} */ (this.snapshot.state), state = reduce(before, event);
      if (state instanceof Promise) {
        state.catch(() => {}); // an unhandled rejection would end a Node process
        throw new TypeError("LiveState: reduce returned a promise; it must return the next state, without async");
      }
      if (state === undefined && before !== undefined) throw new TypeError("LiveState: reduce returned nothing; it must return the next state, or null");
      subscription.cursor = event.cursor ?? subscription.cursor; // now, because onChange may read place
      this.set({ state });
    } catch (err) {
      console.error(err);
      this.reload();
    }
  }

  /**
   * @internal Calls load until a call returns. One that is overdue has failed, but its result is still used if it is the first.
   * @param {AbortSignal} signal @param {Subscription} subscription
   */
  async load(signal, subscription) {
    const { pingMs, timeoutMs } = subscription.client.options, wanted = new AbortController();
    onAbort(signal, () => wanted.abort());
    const call = async () => {
      const state = await this.source.load({ signal });
      if (wanted.signal.aborted) return;
      wanted.abort();
      this.accept(state, subscription);
    };
    for (let attempt = 1; !signal.aborted && !wanted.signal.aborted; attempt++) {
      const limit = new TimeLimit((pingMs + timeoutMs) * attempt, wanted.signal);
      try {
        await abortable(call(), limit.signal);
      } catch (error) {
        if (!wanted.signal.aborted) this.set({ error });
        await sleep(backoff(attempt), wanted.signal);
      } finally {
        limit.end();
      }
    }
  }

  /** @internal @param {S} state the result of load @param {Subscription} subscription */
  accept(state, subscription) {
    const error = stateError(state, "LiveState");
    if (error) { // another attempt would return the same
      console.error(error);
      this.round.abort();
      return this.set({ status: "closed", error });
    }
    if (state === undefined) warnOnce("LiveState: load returned nothing; it must return the state, or null");
    this.loaded = subscription;
    this.set({ state, status: "live", error: undefined });
  }

  /** @internal @param {Partial<LiveSnapshot<S>>} change */
  set(change) {
    if (Object.entries(change).every(([name, value]) => value === this.snapshot[/** @type {keyof LiveSnapshot<S>} */ (name)])) return;
    this.snapshot = { ...this.snapshot, ...change };
    runLogged(() => this.source.onChange?.(this.snapshot));
  }
}
