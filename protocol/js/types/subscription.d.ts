/// <reference lib="es2018" preserve="true" />
import type { Member, Presence, PushdEvent, State, Transport } from "./pushd.js";
/**
 * A subscription, from client.subscribe(). Without onEvent it is read by a loop:
 *
 *   for await (const event of client.subscribe("chat.lobby")) console.log(event.data);
 * @template [T=any] the type of the payloads
 */
export declare class Subscription<T = any> {
    /** @type {string[]} */
    topics: string[];
    /** @type {Transport} the transport in use */
    via: Transport;
    /** Everything up to here has been handled. Store it, and give it as after to go on from here later. */
    cursor: string;
    /** Resolves when the subscription has ended. @type {Promise<void>} */
    done: Promise<void>;
    /** @type {State} */
    state: State;
    /** @type {any} why the subscription has ended, if it was not closed */
    error: any;
    /** Whether it has closed because all of its topics have ended. */
    ended: boolean;
    get closed(): boolean;
    /** Ends the subscription. cursor stays where it is. */
    close(): void;
    /** Replaces the info that others see of this member. @param {any} info JSON, at most 1 KiB */
    setInfo(info?: any): void;
    /** Replaces this member's status, which unlike info is never set by the token. @param {any} status JSON, at most 1 KiB; null clears it */
    setStatus(status?: any): void;
    /** @returns {AsyncGenerator<PushdEvent<T>, void, void>} */
    [Symbol.asyncIterator](): AsyncGenerator<PushdEvent<T>, void, void>;
}
/** The members of one topic by id. Give take() what onPresence gets. @extends {Map<string, Member>} */
export declare class Members extends Map<string, Member> {
    count: number;
    /** @param {Presence} change */
    take(change: Presence): void;
}
