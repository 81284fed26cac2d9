"use client";

// React hooks. Each call has its own subscription, so components do not affect each other; the client shares their connection.
// Subscriptions start in effects, so server rendering opens none. Arguments are compared by value, and callbacks not at all.

import { useEffect, useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { Filter } from "./filter.js";
import { LiveState } from "./live-state.js";
import { Members } from "./subscription.js";

/** @import { LiveOptions, LiveSnapshot } from "./live-state.js" */
/** @import { Client, ConnectionState, FilterOptions, Member, PushdEvent, State, SubscribeOptions, Subscription } from "./pushd.js" */

/** @typedef {string|string[]|null|undefined} Topics without any, a hook does not subscribe */

/**
 * The client's connectionState, for a banner. It does not change when components subscribe and unsubscribe.
 * @param {Client} client @returns {ConnectionState}
 */
export function useConnectionState(client) {
  const watch = useMemo(() => (/** @type {() => void} */ changed) => {
    client.watchers.add(changed);
    return () => void client.watchers.delete(changed);
  }, [client]);
  return useSyncExternalStore(watch, () => client.connectionState, () => "closed");
}

/**
 * Subscribes while the component is mounted, and returns the last events. error is why the subscription has closed.
 * @template [T=any] @param {Client} client @param {Topics} topics
 * @param {Omit<SubscribeOptions<T>, "presence"|"onPresence"> & {limit?: number}} [options] limit: events to keep; 100, or 0 with onEvent
 * @returns {{events: PushdEvent<T>[], state: State, error: any}}
 */
export function useEvents(client, topics, options = {}) {
  const latest = useLatest(options), { after = options.cursor, via, pollMs, limit = options.onEvent ? 0 : 100 } = options;
  const initial = { events: /** @type {PushdEvent<T>[]} */ ([]), state: /** @type {State} */ (hasTopics(topics) ? "connecting" : "closed"), error: undefined };
  return useSource(client, topics, options, [after, via, pollMs, limit, !options.onGap], initial, (list, store) => {
    const subscription = client.subscribe(list, {
      ...options,
      onGap: options.onGap && ((gap) => latest.current.onGap?.(gap)),
      onError: (error) => (latest.current.onError ? latest.current.onError(error) : error?.temporary || console.error(error)),
      onState: (state) => {
        store.set({ state, error: subscription.error, ...(closedByApplication(subscription) && { events: [] }) });
        return latest.current.onState?.(state);
      },
      onEvent: (event) => {
        if (limit > 0) store.set({ events: [...store.get().events, event].slice(-limit) });
        return latest.current.onEvent?.(event);
      },
    });
    return subscription;
  })[0];
}

/**
 * Is present in a topic while the component is mounted, and returns its members. A new status or info is sent without rejoining.
 * @param {Client} client @param {string|null|undefined} topic
 * @param {NonNullable<SubscribeOptions["presence"]>} [presence] with watch, the user is not a member
 * @returns {{members: Member[], count: number, error: any}} members: the first 100 and whoever has joined since
 */
export function usePresence(client, topic, presence = {}) {
  const latest = useLatest(presence), initial = { members: /** @type {Member[]} */ ([]), count: 0, error: undefined };
  const [snapshot, source] = useSource(client, topic, {}, [presence.member, !presence.watch], initial, (list, store) => {
    const room = new Members();
    /** @type {Subscription} */
    const subscription = client.subscribe(list, {
      presence: latest.current,
      onState: (state) => state === "closed" && store.set({ ...initial, error: subscription.error }),
      onPresence: (change) => {
        room.take(change);
        store.set({ members: [...room.values()], count: room.count });
      },
    });
    return subscription;
  });
  useEffect(() => {
    const sent = source.current?.options.presence;
    if (!sent || sent.watch) return;
    if (valueKey(sent.status) !== valueKey(presence.status)) source.current?.setStatus(presence.status);
    if (valueKey(sent.info) !== valueKey(presence.info)) source.current?.setInfo(presence.info);
  });
  return snapshot;
}

/**
 * Loads state, continues from the position taken before the load, and loads again after a gap. The loaded state may already
 * contain the first events, so reduce must ignore what it has seen. Other topics start anew; a new load function does not.
 * @template S, [T=any] @param {Client} client @param {Topics} topics @param {LiveOptions<S, T>} options
 * @returns {LiveSnapshot<S> & {update: (change: (state: S) => S) => void, reload: () => void}}
 */
export function useLiveState(client, topics, options) {
  const latest = useLatest(options);
  /** @type {LiveSnapshot<S>} */
  const initial = { state: undefined, status: hasTopics(topics) ? "loading" : "closed", error: undefined };
  const [snapshot, source] = useSource(client, topics, options, [options.via], initial, (list, store) => new LiveState(client, list, {
    ...options,
    load: (how) => latest.current.load(how),
    reduce: (state, event) => latest.current.reduce(state, event),
    onChange: store.set,
  }));
  const actions = useMemo(() => ({
    update: (/** @type {(state: S) => S} */ change) => source.current?.update(change),
    reload: () => source.current?.reload(),
  }), [source]);
  return useMemo(() => ({ ...snapshot, ...actions }), [snapshot, actions]);
}

/**
 * Runs a source while the component is mounted, and returns what it has set. Other arguments start from initial in the same
 * render, so a component never shows one topic's data under another.
 * @template {object} V @template {{close(): void}} R
 * @param {Client} client @param {Topics} topics @param {FilterOptions} filter @param {unknown[]} settings @param {V} initial
 * @param {(topics: string[], store: {get: () => V, set: (change: Partial<V>) => void}) => R} start
 * @returns {[V, {current?: R}]}
 */
function useSource(client, topics, filter, settings, initial, start) {
  const list = hasTopics(topics) ? [topics].flat().sort() : [];
  const store = useMemo(() => {
    let value = initial;
    /** @type {{current?: R}} */
    const source = {}, get = () => value;
    const subscribe = (/** @type {() => void} */ changed) => {
      let active = true;
      value = initial; // the source starts over when StrictMode or Activity runs the effect again
      source.current = list.length ? start(list, { get, set: (change) => {
        if (!active) return;
        value = { ...value, ...change };
        changed();
      } }) : undefined;
      changed();
      return () => {
        active = false;
        source.current?.close();
        source.current = undefined;
      };
    };
    return { source, get, subscribe, getInitial: () => initial };
  }, [client, valueKey([list, new Filter(filter).fields(), settings])]);
  return [useSyncExternalStore(store.subscribe, store.get, store.getInitial), store.source];
}

/** The value of the last committed render. @template V @param {V} value */
function useLatest(value) {
  const latest = useRef(value);
  useInsertionEffect(() => { latest.current = value; });
  return latest;
}

/** @param {Topics} topics @returns {topics is string|string[]} */
function hasTopics(topics) { return !!topics?.length; }

/** After client.close(), the next user must not see these events. @param {Subscription} subscription */
function closedByApplication({ closed, ended, error }) { return closed && !ended && !error; }

/** JSON that does not depend on the order of keys. @param {unknown} value */
function valueKey(value) {
  return JSON.stringify(value ?? null, (_, v) => (v?.constructor === Object ? Object.fromEntries(Object.entries(v).sort(([a], [b]) => (a < b ? -1 : 1))) : v));
}
