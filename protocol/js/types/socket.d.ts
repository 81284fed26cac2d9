import { PushdError, Unproxied } from "./wire.js";
import type { Publication } from "./publication.js";
import type { Client, Published } from "./pushd.js";
import type { Subscription } from "./subscription.js";
export declare const MAX_SUBSCRIPTIONS = 100;
export declare const MAX_BACKLOG: number;
/** What a shared connection has received for one subscription. */
export declare class Reader {
    sub: Subscription<any>;
    id: number;
    /** @type {{p: any, size: number}[]} */
    queue: {
        p: any;
        size: number;
    }[];
    size: number;
    wake: ((value: void | PromiseLike<void>) => void) | undefined;
    /** @param {Subscription} sub @param {number} id */
    constructor(sub: Subscription, id: number);
    /** @param {any} p undefined at the end */
    push(p: any, size?: number): void;
    next(): Promise<any>;
}
/** One WebSocket, shared by subscriptions. Every command is answered, so silence behind one means that the connection is dead. */
export declare class Socket extends Unproxied {
    client: Client;
    tokens: import("./tokens.js").Tokens;
    base: string;
    /** @type {Map<number, Reader>} */
    readers: Map<number, Reader>;
    lastID: number;
    newest: number;
    token: string;
    refreshedAt: number;
    heard: boolean;
    ws: any;
    timer: any;
    refreshTimer: number | undefined;
    nextToken: string | undefined;
    /** @type {{max_message_bytes: number, max_commands_per_second: number} | undefined} the first message */
    hello: {
        max_message_bytes: number;
        max_commands_per_second: number;
    } | undefined;
    /** @type {Map<number, (reply: any) => void>} what to do with the reply to a command, by its id */
    replies: Map<number, (reply: any) => void>;
    /** @type {Set<(reply: any) => void>} those of replies that belong to publishes */
    publishes: Set<(reply: any) => void>;
    refreshing: number;
    expecting: boolean;
    /** @param {Client} client */
    constructor(client: Client);
    open(): Promise<void>;
    /** A subscription that has not failed also takes a socket to another node than the client's. @param {Subscription} sub */
    takes(sub: Subscription): boolean | undefined;
    /** Whether publishing here has the result of a request: as the same user, and within the limits that close a socket. @param {Publication} event */
    carries(event: Publication): "" | boolean | undefined;
    /** A late reply fails only this publish: its partition may lack a leader. @param {Publication} event @returns {Promise<Published>} */
    publish(event: Publication): Promise<Published>;
    /** @param {Subscription} sub */
    join(sub: Subscription): Reader;
    /** @param {Reader} reader */
    subscribe({ id, sub }: Reader): void;
    /** @param {Reader} reader */
    leave(reader: Reader): void;
    /** Sends a member's current info or status. Under a rate limit, the last value is sent later. @param {Subscription} sub @param {"info"|"status"} field */
    updateMember(sub: Subscription, field: "info" | "status"): void;
    ping(): void;
    /** @param {object} command @param {(reply: any) => void} [replied] */
    send(command: object, replied?: (reply: any) => void, id?: number): void;
    /** Ends the connection unless something comes soon. */
    expect(): void;
    unreachable(): PushdError;
    /** @param {number} ms @param {() => void} then */
    after(ms: number, then: () => void): void;
    /** @param {string} text */
    receive(text: string): undefined;
    /** A node may warn of a short-lived token immediately, so a replacement is used for half of its lifetime. @param {number} leftMs */
    expiring(leftMs: number): void;
    /** Replaces a token that expires soon. */
    refresh(): Promise<void>;
    /** Continues with a token, unless it is in use already. @param {string} token */
    adopt(token: string): void;
    /** A socket belongs to one user, so signing in, signing out and a token for another sub need a new one. @param {string} token */
    sendToken(token: string): void;
    /** @param {any} err */
    report(err: any): void;
    /** @param {number} code @param {string} reason */
    closed(code: number, reason: string): void;
    /** Takes the socket out of use. Without a failure, publishes in flight still get their replies. @param {any} [failure] */
    end(failure?: any): void;
    abandon(): void;
    release(): void;
}
