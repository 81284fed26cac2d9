// The arguments that LiveState and LiveStream share with their hooks.

import { ANY, FUNCTION, STRING, kind, milliseconds, record, required } from "./arguments.js";
import { SUBSCRIBE } from "./signatures.js";

/** @import { Kind } from "./arguments.js" */

const { types, headers, via, pollMs, presence, onPresence } = SUBSCRIBE;

/** Those that are passed on to the subscription. */
export const SUBSCRIPTION_OPTIONS = { types, headers, via, pollMs, presence, onPresence };

const INITIAL = record({ state: ANY, cursor: required(STRING) }, { strict: true });

/** An idle hook needs neither function. */
const STEP = required((value, at, given) => (value || given.client && String(given.topics || "") ? FUNCTION(value, at, given) : undefined));

/** @type {Record<string, Kind>} */
export const LIVE_OPTIONS = {
  load: STEP,
  reduce: STEP,
  initial(value, at, given) {
    const initial = INITIAL(value, at, given);
    if (initial.state === undefined || /^(latest)?$/.test(initial.cursor)) throw new TypeError(`${at} must have a state and the cursor that was taken before it was loaded; use preload`);
    return initial;
  },
  ...SUBSCRIPTION_OPTIONS,
};

/** A pattern would mix streams. */
export const STREAM_TOPIC = kind("the name of one topic", (value) => (typeof value === "string" && /^[^*,]+$/.test(value) ? value : undefined));

/** @type {Record<string, Kind>} */
export const STREAM_OPTIONS = { silenceMs: milliseconds(1), via, pollMs };
