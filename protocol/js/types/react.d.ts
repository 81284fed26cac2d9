import type { LiveOptions, LiveSnapshot } from "./live-state.js";
import type { LiveStreamOptions, StreamSnapshot } from "./live-stream.js";
import type { Client, ConnectionState, Member, PushdEvent, State, SubscribeOptions } from "./pushd.js";
export type Topics = string | string[] | null | undefined;
/**
 * The client's connectionState, for a banner. It does not change when components subscribe and unsubscribe.
 * @param {Client|null|undefined} client @returns {ConnectionState}
 */
export declare function useConnectionState(client: Client | null | undefined): ConnectionState;
/**
 * Subscribes while the component is mounted, and returns the last events. error is why the subscription has closed.
 * A component that was hidden continues from its cursor.
 * @template [T=any] @param {Client|null|undefined} client @param {Topics} topics
 * @param {Omit<SubscribeOptions<T>, "presence"|"onPresence"> & {limit?: number, enabled?: boolean}} [options] limit: events to keep; 100, or 0 with onEvent
 * @returns {{events: PushdEvent<T>[], state: State, error: any}}
 */
export declare function useEvents<T = any>(client: Client | null | undefined, topics: Topics, options?: Omit<SubscribeOptions<T>, "presence" | "onPresence"> & {
    limit?: number;
    enabled?: boolean;
}): {
    events: PushdEvent<T>[];
    state: State;
    error: any;
};
/**
 * Is present in a topic while the component is mounted, and returns its members. A new status or info is sent without rejoining.
 * @param {Client|null|undefined} client @param {string|null|undefined} topic
 * @param {NonNullable<SubscribeOptions["presence"]> & {enabled?: boolean}} [presence] with watch, the user is not a member
 * @returns {{members: Member[], count: number, error: any}} members: the first 100 and whoever has joined since
 */
export declare function usePresence(client: Client | null | undefined, topic: string | null | undefined, presence?: NonNullable<SubscribeOptions["presence"]> & {
    enabled?: boolean;
}): {
    members: Member[];
    count: number;
    error: any;
};
/**
 * Loads state, continues from the position taken before the load, and loads again after a gap. The loaded state may already
 * contain the first events, so reduce must ignore what it has seen. Other topics start anew; a new load function does not.
 * @template S, [T=any] @param {Client|null|undefined} client @param {Topics} topics @param {LiveOptions<S, T> & {enabled?: boolean}} options
 * @returns {LiveSnapshot<S> & {update: (change: (state: S) => S) => void, reload: () => void}}
 */
export declare function useLiveState<S, T = any>(client: Client | null | undefined, topics: Topics, options: LiveOptions<S, T> & {
    enabled?: boolean;
}): LiveSnapshot<S> & {
    update: (change: (state: S) => S) => void;
    reload: () => void;
};
/**
 * Follows a resumable stream while the component is mounted. A component that was hidden keeps its text, and reads an unfinished stream again.
 * @param {Client|null|undefined} client @param {string|null|undefined} topic @param {LiveStreamOptions & {enabled?: boolean}} [options]
 * @returns {StreamSnapshot}
 */
export declare function useStream(client: Client | null | undefined, topic: string | null | undefined, options?: LiveStreamOptions & {
    enabled?: boolean;
}): StreamSnapshot;
