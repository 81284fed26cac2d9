import type { Client } from "./pushd.js";
import type { Tokens } from "./tokens.js";
/** Holds publishes back until the subscriptions before them have taken effect, so that those receive what the publishes cause. */
export declare class Barrier {
    client: Client;
    /** @type {Set<AbortSignal>} of the starting subscriptions that no publish waits for yet */
    starting: Set<AbortSignal>;
    /** @type {Set<AbortSignal>} of those that a publish could not wait for, because getToken failed */
    tokenless: Set<AbortSignal>;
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
    /** Waits at most timeoutMs from when there is a token, which the publish needs too. @param {AbortSignal[]} signals */
    awaitAll(signals: AbortSignal[]): Promise<void>;
    /**
     * Precedes each attempt of a publish. If it gets a token at last, the subscriptions that lacked one go first.
     * @param {Tokens} tokens of the publish
     */
    beforeAttempt(tokens: Tokens): Promise<void>;
    /** Detaches later publishes from the subscriptions of a closed client, whose token may never arrive. */
    release(): void;
}
