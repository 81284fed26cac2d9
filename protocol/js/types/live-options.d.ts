import type { Kind } from "./arguments.js";
/** Those that are passed on to the subscription. */
export declare const SUBSCRIPTION_OPTIONS: {
    types: Kind;
    headers: Kind;
    via: Kind;
    pollMs: Kind;
    presence: Kind;
    onPresence: Kind;
};
/** @type {Record<string, Kind>} */
export declare const LIVE_OPTIONS: Record<string, Kind>;
/** A pattern would mix streams. */
export declare const STREAM_TOPIC: Kind;
/** @type {Record<string, Kind>} */
export declare const STREAM_OPTIONS: Record<string, Kind>;
