"use client";

// React hooks. Each call has its own subscription, so components do not affect each other; the client shares their connection.
// Subscriptions start in effects, so server rendering opens none. Arguments are compared by value, and callbacks not at all.

import { useEffect, useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { FLAG, lenient, notNull, numeric, pick, record, signature, unlessFalse } from "./arguments.js";
import { Filter } from "./filter.js";
import { LIVE_OPTIONS, STREAM_OPTIONS, STREAM_TOPIC } from "./live-options.js";
import { LiveState } from "./live-state.js";
import { LiveStream } from "./live-stream.js";
import { useSource } from "./react-store.js";
import { CLIENT, FILTER_NAMES, MEMBER, SUBSCRIBE, SUBSCRIBE_NAMES, TOPICS } from "./signatures.js";
import { Members } from "./subscription.js";

/** @import { LiveInitial, LiveOptions, LiveSnapshot } from "./live-state.js" */
/** @import { LiveStreamOptions, StreamSnapshot } from "./live-stream.js" */
/** @import { Client, ConnectionState, Member, PushdEvent, State, SubscribeOptions, Subscription } from "./pushd.js" */
/** @import { Arguments } from "./react-store.js" */

/** @typedef {string|string[]|null|undefined} Topics without any, a hook does not subscribe */

/** @type {[RegExp, string]} */
const PAUSE = [/^(skip|paused?|disabled?)$/, "use enabled: false"];
const ENABLED = notNull(FLAG); // user && user.active may be null

/** A component often renders before it has its client or its topics. */
const TARGET = {
  client: unlessFalse(CLIENT),
  topics: unlessFalse((value, at, given) => TOPICS(Array.isArray(value) ? value.filter((topic) => topic || topic === 0) : value, at, given).sort()),
};

const connectionArguments = signature("useConnectionState", { client: TARGET.client });
const eventsArguments = signature("useEvents", {
  ...TARGET,
  options: record({ ...SUBSCRIBE, limit: lenient(numeric("a number of events")), enabled: ENABLED }, { ...SUBSCRIBE_NAMES, refused: [...SUBSCRIBE_NAMES.refused, PAUSE] }),
});
const presenceArguments = signature("usePresence", { client: TARGET.client, topic: TARGET.topics, options: record({ ...MEMBER, enabled: ENABLED }, { refused: [PAUSE] }) });
const liveArguments = signature("useLiveState", {
  ...TARGET,
  options: record({ ...LIVE_OPTIONS, enabled: ENABLED }, { ...FILTER_NAMES, refused: [...FILTER_NAMES.refused, PAUSE] }),
});
const streamArguments = signature("useStream", {
  client: TARGET.client,
  topic: unlessFalse(STREAM_TOPIC),
  options: record({ ...STREAM_OPTIONS, enabled: ENABLED }, { refused: [PAUSE] }),
});

/**
 * The client's connectionState, for a banner. It does not change when components subscribe and unsubscribe.
 * @param {Client|null|undefined} client @returns {ConnectionState}
 */
export function useConnectionState(client) {
  [client] = connectionArguments(arguments);
  const watch = useMemo(() => (/** @type {() => void} */ changed) => {
    client?.watchers.add(changed);
    return () => void client?.watchers.delete(changed);
  }, [client]);
  return useSyncExternalStore(watch, () => client?.connectionState ?? "closed", () => "closed");
}

/**
 * Subscribes while the component is mounted, and returns the last events. error is why the subscription has closed.
 * A component that was hidden continues from its cursor.
 * @template [T=any] @param {Client|null|undefined} client @param {Topics} topics
 * @param {Omit<SubscribeOptions<T>, "presence"|"onPresence"> & {limit?: number, enabled?: boolean}} [options] limit: events to keep; 100, or 0 with onEvent
 * @returns {{events: PushdEvent<T>[], state: State, error: any}}
 */
export function useEvents(client, topics, options) { // eslint-disable-line no-unused-vars -- the signature reads arguments
  const [given, list = [], checked] = eventsArguments(arguments), { enabled = true, limit = checked.onEvent ? 0 : 100, after, via, pollMs } = checked;
  const latest = useLatest(/** @type {SubscribeOptions<T>} */ (checked)), target = targetOf(given, list, enabled);
  const settings = { ...filterKeys(checked), after: valueKey(after), via, pollMs, limit, onGap: !checked.onGap };
  return useSource("useEvents", { target, settings }, {
    blank: { events: /** @type {PushdEvent<T>[]} */ ([]), state: /** @type {State} */ (target.client && target.topics ? "connecting" : "closed"), error: undefined },
    placeOf: (/** @type {Subscription<T>} */ subscription) => subscription.cursor,
    start(client, output, cursor) {
      /** @type {Subscription<T>} */
      const subscription = client.subscribe(list, {
        ...pick(checked, SUBSCRIBE),
        after: cursor ?? after,
        onGap: checked.onGap && ((gap) => latest.current.onGap?.(gap)),
        onError: (error) => (latest.current.onError ? latest.current.onError(error) : error?.temporary || console.error(error)),
        onState: (state) => {
          output.set({ state, error: subscription.error, ...(closedByApplication(subscription) && { events: [] }) });
          return latest.current.onState?.(state);
        },
        onEvent: (event) => {
          subscription.cursor = event.cursor ?? subscription.cursor; // now, because the component may be hidden before the handler returns
          if (limit > 0) output.set({ events: [...output.get().events, event].slice(-limit) });
          return latest.current.onEvent?.(event);
        },
      });
      // A real subscription knows better what to log while there is no onError. An application's mock has no options.
      if (subscription.options) Object.defineProperty(subscription.options, "onError", { get: () => latest.current.onError });
      return subscription;
    },
  })[0];
}

/**
 * Is present in a topic while the component is mounted, and returns its members. A new status or info is sent without rejoining.
 * @param {Client|null|undefined} client @param {string|null|undefined} topic
 * @param {NonNullable<SubscribeOptions["presence"]> & {enabled?: boolean}} [presence] with watch, the user is not a member
 * @returns {{members: Member[], count: number, error: any}} members: the first 100 and whoever has joined since
 */
export function usePresence(client, topic, presence) { // eslint-disable-line no-unused-vars -- the signature reads arguments
  const [given, list = [], checked] = presenceArguments(arguments), { enabled = true, member, watch = false, status, info } = checked;
  const latest = useLatest(checked), blank = { members: /** @type {Member[]} */ ([]), count: 0, error: undefined };
  const args = { target: targetOf(given, list, enabled), settings: { member: valueKey(member), watch }, updates: { status: valueKey(status), info: valueKey(info) } };
  const [snapshot, source] = useSource("usePresence", args, {
    blank,
    start(client, output) {
      const room = new Members();
      output.set(blank);
      /** @type {Subscription} */
      const subscription = client.subscribe(list, {
        presence: { ...pick(latest.current, MEMBER), member },
        onState: (state) => state === "closed" && output.set({ ...blank, error: subscription.error }),
        onPresence: (change) => {
          room.take(change);
          output.set({ members: [...room.values()], count: room.count });
        },
      });
      return subscription;
    },
  });
  useEffect(() => {
    const sent = source.current?.options.presence;
    if (!sent || sent.watch) return;
    if (valueKey(sent.status) !== args.updates.status) source.current?.setStatus(status);
    if (valueKey(sent.info) !== args.updates.info) source.current?.setInfo(info);
  });
  return snapshot;
}

/**
 * Loads state, continues from the position taken before the load, and loads again after a gap. The loaded state may already
 * contain the first events, so reduce must ignore what it has seen. Other topics start anew; a new load function does not.
 * @template S, [T=any] @param {Client|null|undefined} client @param {Topics} topics @param {LiveOptions<S, T> & {enabled?: boolean}} options
 * @returns {LiveSnapshot<S> & {update: (change: (state: S) => S) => void, reload: () => void}}
 */
export function useLiveState(client, topics, options) { // eslint-disable-line no-unused-vars -- the signature reads arguments
  const [given, list = [], checked] = liveArguments(arguments), target = targetOf(given, list, checked.enabled ?? true);
  const latest = useLatest(/** @type {typeof options} */ (checked)), initial = useUnusedInitial(/** @type {typeof options} */ (checked).initial, target);
  const active = target.client && target.topics;
  /** @type {LiveSnapshot<S>} */
  const blank = { state: undefined, status: active ? "loading" : "closed", error: undefined };
  const [snapshot, source] = useSource("useLiveState", { target, settings: { ...filterKeys(checked), via: checked.via } }, {
    blank,
    first: initial && { state: initial.state, status: active ? "live" : "closed", error: undefined },
    place: initial,
    placeOf: (/** @type {LiveState<S, T>} */ live) => live.place,
    start(client, output, place) {
      /** @type {LiveState<S, T>} */
      const live = new LiveState(client, list, {
        ...pick(checked, LIVE_OPTIONS),
        initial: place,
        load: (how) => latest.current.load(how),
        reduce: (state, event) => latest.current.reduce(state, event),
        onChange: output.set,
      });
      output.set(live.snapshot);
      return live;
    },
  });
  const actions = useMemo(() => ({
    update: (/** @type {(state: S) => S} */ change) => source.current?.update(change),
    reload: () => source.current?.reload(),
  }), [source]);
  return useMemo(() => ({ ...snapshot, ...actions }), [snapshot, actions]);
}

/**
 * Follows a resumable stream while the component is mounted. A component that was hidden keeps its text, and reads an unfinished stream again.
 * @param {Client|null|undefined} client @param {string|null|undefined} topic @param {LiveStreamOptions & {enabled?: boolean}} [options]
 * @returns {StreamSnapshot}
 */
export function useStream(client, topic, options) { // eslint-disable-line no-unused-vars -- the signature reads arguments
  const [given, name, { enabled = true, silenceMs, via, pollMs }] = streamArguments(arguments), settings = { silenceMs, via, pollMs };
  return useSource("useStream", { target: targetOf(given, name ? [name] : [], enabled), settings }, {
    blank: /** @type {StreamSnapshot} */ ({ text: "", status: "waiting", error: undefined }),
    start(client, output) {
      const shown = output.get();
      if (shown.status === "complete" || shown.status === "stopped") return { close() {} };
      const live = new LiveStream(client, name, { ...settings, onChange: output.set });
      live.snapshot = shown; // so that only differences from it are reported
      return live;
    },
  })[0];
}

/**
 * Returns initial unless it belongs to other topics, or an earlier subscription has used it. It is usually a prop, which
 * stays the same when the user or the topics change.
 * @template S @param {LiveInitial<S> | null | undefined} initial @param {Arguments["target"]} target
 */
function useUnusedInitial(initial, { client, topics }) {
  const seen = useRef(/** @type {{cursor: string, topics: string, used: boolean} | undefined} */ (undefined));
  const known = seen.current?.cursor === initial?.cursor ? seen.current : undefined;
  useInsertionEffect(() => {
    if (initial && topics) seen.current = { cursor: initial.cursor, topics: known?.topics ?? topics, used: !!(known?.used || client) };
  });
  return initial && topics && (!known || known.topics === topics && !known.used) ? initial : undefined;
}

/** The value of the last committed render. @template V @param {V} value */
function useLatest(value) {
  const latest = useRef(value);
  useInsertionEffect(() => { latest.current = value; });
  return latest;
}

/** @param {Client | undefined} client @param {string[]} topics @param {boolean} enabled @returns {Arguments["target"]} */
function targetOf(client, topics, enabled) { return { client: enabled ? client : undefined, topics: topics.length ? valueKey(topics) : undefined }; }

/** @param {any} options as a signature returns them */
function filterKeys(options) {
  const { types, headers } = new Filter(options).fields();
  return { types: valueKey(types), headers: valueKey(headers) };
}

/** After client.close(), the next user must not see these events. @param {Subscription} subscription */
function closedByApplication({ closed, ended, error }) { return closed && !ended && !error; }

/** JSON that does not depend on the order of keys. @param {unknown} value */
function valueKey(value) {
  return JSON.stringify(value ?? null, (_, v) => (v?.constructor === Object ? Object.fromEntries(Object.entries(v).sort(([a], [b]) => (a < b ? -1 : 1))) : v));
}
