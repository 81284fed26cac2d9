/** @import { Client } from "./pushd.js" */
import type { Client } from "./pushd.js";
/**
 * Adapts a client's connections to the life cycle of its page.
 *
 * All tabs share six HTTP/1.1 connections per host. So only the hidden tab that holds a Web Lock keeps its streams and long
 * polls; the others use short polls until they are visible.
 */
export declare class Tab {
    client: Client;
    cached: boolean;
    yielding: boolean;
    watching: boolean;
    /** @type {(() => void) | undefined} */
    unlock: (() => void) | undefined;
    /** @type {Promise<void>} resolves when yielding is up to date */
    decided: Promise<void>;
    /** @param {Client} client */
    constructor(client: Client);
    /** Listens only while there are subscriptions, so that an unused client can be collected. @param {boolean} on */
    watch(on: boolean): void;
    /** @param {Event & {persisted?: boolean}} event */
    handle: ({ type, persisted }: Event & {
        persisted?: boolean;
    }) => void;
    /** Whether requests are known to share a connection. Browsers hide the protocol of other origins. */
    get multiplexed(): boolean;
    /** Whether the page is hidden and has subscriptions that would hold HTTP/1.1 connections. */
    get competing(): boolean;
    get streaming(): import("./subscription.js").Subscription<any>[];
    /** Decides again whether to yield. */
    review(): Promise<void>;
}
/** @param {string} via */
export declare function holdsConnection(via: string): via is "longpoll" | "sse";
