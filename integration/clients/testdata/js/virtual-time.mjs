// Replaces the clock, the timers and Math.random, so that minutes pass in milliseconds and a seed repeats a run.

/** A seeded replacement for Math.random (mulberry32). @param {number} seed @returns {() => number} */
function seeded(seed) {
  return () => {
    seed = seed + 0x6d2b79f5 | 0;
    let x = Math.imul(seed ^ seed >>> 15, seed | 1);
    x ^= x + Math.imul(x ^ x >>> 7, x | 61);
    return ((x ^ x >>> 14) >>> 0) / 2 ** 32;
  };
}

/** @param {number} ms @returns {Promise<void>} */
export function delay(ms) { return new Promise((resolve) => setTimeout(resolve, ms)); }

/**
 * Makes time virtual until the test ends, and returns the function that lets it pass.
 * @param {import("node:test").TestContext} t @param {number} [seed] @returns {(ms: number) => Promise<void>}
 */
export function virtualTime(t, seed = 1) {
  const real = { setTimeout, clearTimeout, now: Date.now, random: Math.random };
  /** @type {Set<{due: number, run: () => void}>} in order of creation */
  const timers = new Set();
  let now = 1e12;
  globalThis.setTimeout = (run, ms = 0) => {
    const timer = Object.freeze({ due: now + Math.max(1, Math.ceil(ms)), run }); // like a browser's number, it gets no reactive proxy
    timers.add(timer);
    return timer;
  };
  globalThis.clearTimeout = (timer) => timers.delete(timer);
  Date.now = () => now;
  Math.random = seeded(seed);
  t.after(() => {
    [globalThis.setTimeout, globalThis.clearTimeout, Date.now, Math.random] = [real.setTimeout, real.clearTimeout, real.now, real.random];
  });
  return async (ms) => {
    for (const end = now + ms; ;) {
      await new Promise(setImmediate);
      let next;
      for (const timer of timers) if (timer.due <= end && (!next || timer.due < next.due)) next = timer;
      now = next?.due ?? end;
      if (!next) return;
      timers.delete(next);
      next.run();
    }
  };
}
