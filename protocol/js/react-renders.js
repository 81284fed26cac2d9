// Decides when a change of a hook is rendered: a few immediately, and the rest of a burst together.
//
// React renders an external store's change in a microtask, and a subscription delivers its backlog in microtasks too.
// A render per event would thus never return to the event loop, and React throws after 50 that leave an update pending.
// The rest are therefore ordinary state updates, which React's scheduler combines and act() flushes. No timer is involved.

import { useInsertionEffect, useMemo, useReducer } from "react";

const MAX_IMMEDIATE_RENDERS = 3; // in a row, of all hooks together, because React counts per root

let immediateRenders = 0;
let renderPending = false; // further changes join the immediate render that React has queued

/**
 * Returns a stable function that renders the component, immediately by calling notify, or else later. It never throws.
 * @returns {(notify: () => void) => void} notify tells useSyncExternalStore of a change
 */
export function useRenderRequest() {
  const [deferrals, defer] = useReducer((/** @type {number} */ count) => count + 1, 0);
  useInsertionEffect(() => {
    if (deferrals) endBurst(); // React's scheduler has had its turn
  }, [deferrals]);
  return useMemo(() => (notify) => {
    const immediate = claimImmediateRender();
    const requested = immediate && attempt(notify);
    if (!requested) attempt(defer);
  }, []);
}

function claimImmediateRender() {
  if (renderPending) return true;
  if (immediateRenders === MAX_IMMEDIATE_RENDERS) return false;
  if (immediateRenders === 0) endBurstInNextTask();
  immediateRenders++;
  renderPending = true;
  Promise.resolve().then(() => { renderPending = false; });
  return true;
}

function endBurst() { immediateRenders = 0; }

/** Without MessageChannel, as in React Native, only a deferred render ends a burst. */
function endBurstInNextTask() {
  if (typeof MessageChannel !== "function") return;
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close(); // an open port keeps Node running
    endBurst();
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
