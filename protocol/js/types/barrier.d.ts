import type { Client } from "./pushd.js";
import type { Subscription } from "./subscription.js";
import type { Tokens } from "./tokens.js";
/** Decides which subscriptions a publish waits for: those that could miss it. */
export declare class Barriers {
    forAll: Barrier;
    forEphemeral: Barrier;
    /** @param {Client} client */
    constructor(client: Client);
    /** A subscription from earliest or a cursor gets every stored event. But a publish may lead to a look at who is present. @param {Subscription} sub */
    add(sub: Subscription): void;
    /** What a publish that is called now must wait for, if anything. @param {boolean} ephemeral @returns {Promise<unknown> | undefined} */
    wait(ephemeral: boolean): Promise<unknown> | undefined;
    /** What an attempt of a publish must wait for, if anything. @param {boolean} ephemeral @param {Tokens} tokens @returns {Promise<unknown> | undefined} */
    beforeAttempt(ephemeral: boolean, tokens: Tokens): Promise<unknown> | undefined;
    /** Whether a publish has waited for a subscription that has not started yet. @param {Subscription} sub */
    awaits(sub: Subscription): boolean;
    release(): void;
}
/** Holds publishes back until the subscriptions before them have taken effect, so that those receive what the publishes cause. */
export declare class Barrier {
    client: Client;
    /** @type {Set<AbortSignal>} of the starting subscriptions that no publish waits for yet */
    starting: Set<AbortSignal>;
    /** @type {Set<AbortSignal>} of those that a publish could not wait for, because getToken failed */
    tokenless: Set<AbortSignal>;
    /** @type {Set<AbortSignal>} of the starting subscriptions that a publish has waited for */
    awaited: Set<AbortSignal>;
    /** @type {Promise<void> | undefined} what the last publish waits for */
    waiting: Promise<void> | undefined;
    /** @param {Client} client */
    constructor(client: Client);
    /** @param {AbortSignal} started aborts when a subscription has taken effect, failed or closed */
    add(started: AbortSignal): void;
    /**
     * What a publish that is called now must wait for, if anything. It stays the same until the next subscription.
     * @returns {Promise<void> | undefined}
     */
    wait(): Promise<void> | undefined;
    /** Limits the wait from when there is a token, which the publish needs too. @param {AbortSignal[]} signals */
    awaitAll(signals: AbortSignal[]): Promise<void>;
    /** Waits until the subscriptions have started, or their requests must have timed out. @param {AbortSignal[]} signals */
    awaitRequests(signals: AbortSignal[]): Promise<void>;
    /**
     * Precedes each attempt of a publish. If it gets a token at last, the subscriptions that lacked one go first.
     * @param {Tokens} tokens of the publish @returns {Promise<void> | undefined}
     */
    beforeAttempt(tokens: Tokens): Promise<void> | undefined;
    /** @param {Tokens} tokens */
    awaitTokenless(tokens: Tokens): Promise<void>;
    /** Detaches later publishes from the subscriptions of a closed client, whose token may never arrive. */
    release(): void;
}
