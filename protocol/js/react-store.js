// What the hooks share: a store per set of arguments, which outlives the effects that React stops and restarts.

import { useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { warnOnce } from "./input.js";
import { useRenderRequest } from "./react-renders.js";

/** @import { Client } from "./pushd.js" */

/**
 * @template V
 * @typedef {{get: () => V, set: (change: Partial<V>) => void}} Output
 */

/**
 * @template V, R, P
 * @typedef {object} Source what a hook runs while its component is mounted and visible
 * @property {V} blank the hook's result without any data
 * @property {V} [first] its result before it starts, if that is not blank
 * @property {P} [place] where it starts the first time
 * @property {(client: Client, output: Output<V>, place: P | undefined) => R} start
 * @property {(running: R) => P | undefined} [placeOf] where to continue after a pause
 */

/**
 * @typedef {object} Arguments those of a hook, each as a value that is compared by identity
 * @property {{client: Client | undefined, topics: string | undefined}} target without either, the hook is idle
 * @property {Record<string, unknown>} settings a change starts the source again
 * @property {Record<string, unknown>} [updates] the hook applies these to the running source
 */

/** @typedef {Record<string, {given: unknown, used: unknown, changes: number}>} History of each argument, as of one render */

const UNSTABLE_CHANGES = 3;

/**
 * Runs a source while the component is mounted, and returns what it has set. Other arguments start over in the same
 * render, so a component never shows one topic's data under another.
 * @template {object} V @template {{close(): void}} R @template P
 * @param {string} hook its name @param {Arguments} args @param {Source<V, R, P>} source @returns {[V, {current?: R}]}
 */
export function useSource(hook, args, source) {
  const committed = useRef(/** @type {{history: History, value: V, get: () => V} | undefined} */ (undefined)), last = committed.current;
  const history = review(hook, args, last?.history, !!last && last.get() !== last.value), { client, topics } = args.target;
  const requestRender = useRenderRequest(), settings = Object.keys(args.settings).map((name) => history[name].used);
  const store = useMemo(() => createStore(topics ? client : undefined, source, requestRender), [client, topics, ...settings]);
  useSyncExternalStore(store.subscribe, store.getVersion, store.getFirstVersion);
  const value = store.get();
  useInsertionEffect(() => { committed.current = { history, value, get: store.get }; });
  return [value, store.running];
}

/**
 * Detects arguments that are computed anew in every render, such as the current time. Each result of the hook would then
 * start it again. They show as changes in consecutive renders that the hook itself has caused. Such a setting keeps its
 * value until the target changes. The target is never held back, because that could show the wrong data.
 * @param {string} hook @param {Arguments} args @param {History | undefined} before @param {boolean} ownRender @returns {History}
 */
function review(hook, { target, settings, updates }, before, ownRender) {
  const sameTarget = before?.client.given === target.client && before?.topics.given === target.topics;
  return Object.fromEntries(Object.entries({ ...target, ...settings, ...updates }).map(([name, given]) => {
    const old = before?.[name], setting = name in settings;
    if (!old || setting && !sameTarget) return [name, { given, used: given, changes: 0 }];
    const changes = !ownRender || old.changes >= UNSTABLE_CHANGES ? old.changes : given === old.given ? 0 : old.changes + 1;
    if (changes < UNSTABLE_CHANGES) return [name, { given, used: given, changes }];
    warnOnce(`${hook}: ${name} changes on every render${setting ? ", so its changes are ignored" : ""}; create it once, with useState or outside the component`);
    return [name, { given, used: old.used, changes }];
  }));
}

/**
 * React unsubscribes from a store while its component is hidden, and once in StrictMode. The source then continues from its
 * place, unless client.close() has ended the sign-in.
 *
 * React watches a version instead of the value. It compares the snapshot after each render, and would render again
 * immediately for a change that was deferred. No two stores share a version, or React would discard the render that
 * replaces one.
 * @template {object} V @template {{close(): void}} R @template P @param {Client | undefined} client @param {Source<V, R, P>} source
 * @param {ReturnType<typeof useRenderRequest>} requestRender
 */
function createStore(client, { blank, first = blank, place, start, placeOf }, requestRender) {
  const firstVersion = Symbol();
  let value = first;
  /** @type {symbol} */
  let version = firstVersion;
  /** @type {Client["tokens"] | undefined} */
  let signIn;
  /** @type {{current?: R}} */
  const running = {};
  const outdated = () => !!signIn && !running.current && signIn !== client?.tokens, get = () => (outdated() ? blank : value);
  const subscribe = (/** @type {() => void} */ changed) => {
    if (!client) return () => {};
    const notify = () => {
      version = Symbol();
      changed();
    };
    const signedOut = outdated();
    signIn = client.tokens;
    if (signedOut) {
      [value, place] = [blank, undefined];
      notify();
    }
    let active = true;
    const current = running.current = start(client, { get, set: (change) => {
      if (!active || Object.entries(change).every(([name, one]) => one === value[/** @type {keyof V} */ (name)])) return;
      value = { ...value, ...change };
      requestRender(notify);
    } }, place);
    return () => {
      active = false;
      place = placeOf?.(current);
      running.current = undefined;
      current.close();
    };
  };
  return { running, get, subscribe, getVersion: () => (outdated() ? undefined : version), getFirstVersion: () => firstVersion };
}
