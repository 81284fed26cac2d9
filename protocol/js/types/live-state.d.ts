import type { Client, FilterOptions, PushdEvent, Transport } from "./pushd.js";
export type LiveSnapshot<S> = {
    /**
     * undefined until the first load; during a reload, the previous state
     */
    state: S | undefined;
    /**
     * "closed" after close(), a permanent error or the end of all topics
     */
    status: "loading" | "live" | "closed";
    /**
     * why loading is being retried, or why it has closed
     */
    error: any;
};
export type LiveInitial<S> = {
    state: S;
    cursor: string;
};
export type LiveOptions<S, T = any> = {
    /**
     * reads the state from your backend; retried with backoff if it throws or hangs
     */
    load: (options: {
        signal: AbortSignal;
    }) => S | Promise<S>;
    /**
     * returns the state after an event; if it throws, the state is loaded again
     */
    reduce: (state: S, event: PushdEvent<T>) => S;
    /**
     * from preload; it replaces the first load
     */
    initial?: LiveInitial<S> | null;
    types?: FilterOptions["types"];
    headers?: FilterOptions["headers"];
    via?: Transport;
};
/**
 * Takes a cursor and then loads state, such as during server rendering. The client needs hist on the topics.
 * Pass the result as initial to LiveState or useLiveState, with the same topics.
 * @template S @param {Client} client @param {string|string[]} topics @param {() => S | Promise<S>} load @returns {Promise<LiveInitial<S>>}
 */
export declare function preload<S>(client: Client, topics: string | string[], load: () => S | Promise<S>): Promise<LiveInitial<S>>;
/**
 * Loads state, continues from the position taken before the load, and loads again after a gap.
 * @template S, [T=any]
 */
export declare class LiveState<S, T = any> {
    /** Replaced on every change. @type {LiveSnapshot<S>} */
    snapshot: LiveSnapshot<S>;
    /** @param {Client} client @param {string|string[]} topics @param {LiveOptions<S, T> & {onChange?: (snapshot: LiveSnapshot<S>) => void}} options */
    constructor(client: Client, topics: string | string[], options: LiveOptions<S, T> & {
        onChange?: (snapshot: LiveSnapshot<S>) => void;
    });
    /** Takes a new position and loads again, unless it has closed. */
    reload(): void;
    /** Changes the loaded state locally, such as with a row that your backend has returned. @param {(state: S) => S} change */
    update(change: (state: S) => S): void;
    /** Stops, and discards the state, as client.close() does. */
    close(): void;
}
