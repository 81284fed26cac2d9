import { Reader } from "./socket.js";
import { Unproxied } from "./wire.js";
import type { Client, Transport } from "./pushd.js";
import type { Subscription } from "./subscription.js";
export type Exchange = {
    /**
     * in the order of the subscribe parameters
     */
    readers: Reader[];
    /**
     * those that the node has not confirmed or refused yet
     */
    opening: Set<Reader>;
    /**
     * of a long poll
     */
    waitMs: number;
    aborter: AbortController;
    token: string;
    /**
     * it has brought events
     */
    active?: boolean;
};
/**
 * An SSE stream or a series of polls that carries several subscriptions, each with its own cursor. A request cannot be
 * changed, so it is replaced when subscriptions come and go. A replaced stream supplies ephemeral events until its successor is open.
 */
export declare class SharedStream extends Unproxied {
    client: Client;
    via: Transport;
    pollMs: number;
    timer: number | undefined;
    /** @type {Map<Reader, string>} the cursor after what each reader has received */
    cursors: Map<Reader, string>;
    /** @type {Exchange | undefined} */
    current: Exchange | undefined;
    /** @type {Exchange | undefined} */
    replaced: Exchange | undefined;
    /** @type {Map<string, Exchange>} which stream has delivered each ephemeral event of the overlap */
    overlap: Map<string, Exchange>;
    outdated: boolean;
    /** @param {Client} client @param {Subscription} first */
    constructor(client: Client, first: Subscription);
    /** @param {Subscription} sub @param {Transport} via */
    takes(sub: Subscription, via: Transport): boolean;
    /** @param {Subscription} sub */
    join(sub: Subscription): Reader;
    /** @param {Reader} reader @param {boolean} [removed] the node has removed the subscription itself */
    leave(reader: Reader, removed?: boolean): void;
    /** Replaces the request, once for all changes of this task. One that is still opening finishes first, so that constant changes starve nobody. */
    reopen(): void;
    /** Reads until the request is replaced or fails. */
    run(): Promise<void>;
    /** @param {Exchange} x */
    read(x: Exchange): Promise<void>;
    /** @param {Exchange} x @param {any} p @param {number} size */
    receive(x: Exchange, p: any, size: number): void | true;
    /** Completes a replacement, and starts the next one if it is due. */
    settle(): void;
    /** Whether the other stream of an overlap has delivered an ephemeral event. @param {Exchange} x @param {any} event @param {Reader} reader */
    isRepeat(x: Exchange, { topic, id, time }: any, reader: Reader): boolean;
    /** Handles a message about the whole request. @param {Exchange} x @param {any} p */
    notice(x: Exchange, p: any): void;
    /** @param {Reader} reader @param {any} p */
    deliver(reader: Reader, p: any, size?: number): void;
    /** Some proxies refuse such requests; the subscriptions then connect separately. @param {any} err */
    fail(err: any): void;
    /** @param {any} [last] the last message for each reader */
    end(last?: any): void;
}
