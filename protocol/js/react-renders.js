// Decides when a change of a hook is rendered: the first ones of a burst immediately, and the rest together.
//
// React renders an external store's change in a microtask, and a subscription delivers its backlog in microtasks too.
// A render per event would thus never return to the event loop, and React throws after 50 that leave an update pending.
// A deferred change is an ordinary state update, so React's scheduler or act() shows it whatever becomes of the counters
// here. They are shared by all hooks, because React counts per root. DESIGN.md has the reasons.

import { useInsertionEffect, useMemo, useReducer } from "react";

const LEADING_RENDERS = 2; // of a burst; one more follows at its end
const MAX_RENDERS_PER_TASK = 12; // immediate ones
const BURST_PAUSE_TURNS = 50; // microtasks without a change that end a burst; an event takes fewer on every transport

const { setTimeout: realSetTimeout } = globalThis; // a test may replace it later

let rendersInBurst = 0, rendersInTask = 0, turnsUntilPause = 0, mountedHooks = 0;
let taskFinishing = false;
let renderPending = false; // further changes join the immediate render that React has queued
/** @type {Map<unknown, () => void>} how to render each hook that has a deferred change */
const deferred = new Map();

/**
 * Returns a stable function that renders the component, immediately by calling notify, or else later. It never throws.
 * @returns {(notify: () => void) => void} notify tells useSyncExternalStore of a change
 */
export function useRenderRequest() {
  const [, defer] = useReducer((/** @type {number} */ count) => count + 1, 0);
  deferred.delete(defer); // React was first; if it discards this render, it still has the state update
  useInsertionEffect(() => mount(defer), []);
  return useMemo(() => (notify) => {
    extendBurst();
    const immediate = renderPending || rendersInBurst < LEADING_RENDERS && claimRender();
    const requested = immediate && attempt(notify);
    if (requested) return;
    deferred.set(defer, notify);
    attempt(defer);
  }, []);
}

/**
 * Counts a hook, and returns its cleanup. The counters reset once no hook is left, because an application's tests may all run in one task.
 * @param {unknown} key the hook's key in deferred
 */
function mount(key) {
  mountedHooks++;
  return () => {
    deferred.delete(key);
    mountedHooks--;
    if (mountedHooks === 0) rendersInBurst = rendersInTask = 0;
  };
}

function extendBurst() {
  const running = turnsUntilPause > 0;
  turnsUntilPause = BURST_PAUSE_TURNS;
  if (!running) finishBurst();
}

/** Waits until the changes pause, and renders the deferred ones without waiting for React's scheduler. */
async function finishBurst() {
  for (; turnsUntilPause > 0; turnsUntilPause--) await undefined;
  const notifications = [...deferred.values()];
  deferred.clear();
  const immediate = notifications.length > 0 && claimRender();
  rendersInBurst = 0;
  if (immediate) notifications.forEach(attempt);
  finishTask(); // only now, so that it delays no render of a single event
}

function finishTask() {
  if (taskFinishing) return;
  taskFinishing = true;
  inNextTask(() => {
    taskFinishing = false;
    rendersInTask = 0;
  });
}

/** Counts an immediate render, unless this task has had all that it may. */
function claimRender() {
  if (rendersInTask === MAX_RENDERS_PER_TASK) return false;
  rendersInTask++;
  rendersInBurst++;
  renderPending = true;
  Promise.resolve().then(() => { renderPending = false; });
  return true;
}

/** A message is neither throttled in a hidden tab nor held by fake timers. React Native and Jest have only timers. @param {() => void} run */
function inNextTask(run) {
  if (typeof MessageChannel !== "function") return void realSetTimeout(run, 0);
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close(); // an open port keeps Node running
    run();
  };
  port2.postMessage(null);
}

/** React throws the errors of other components at whoever updates next, which must not cost an event. @param {() => void} update */
function attempt(update) {
  try {
    update();
    return true;
  } catch (err) {
    console.error(err);
    return false;
  }
}
