import type { Publication } from "./publication.js";
import type { Client, Published } from "./pushd.js";
import type { Socket } from "./socket.js";
export type Pending = {
    event: Publication;
    settle: (result: any, failed?: boolean) => void;
    /**
     * of its topic's requests, since one succeeded or the call was made
     */
    failures: number;
    settled?: boolean;
    /**
     * a batch has rejected it, and only a request of its own returns the full error
     */
    alone?: boolean;
    /**
     * a new token was fetched after the call
     */
    renewed?: boolean;
    /**
     * the failure of an attempt that may have stored it
     */
    unclear?: any;
};
/** The queues of one client. */
export declare class Publisher {
    client: Client;
    /** @type {Map<string, {done: Promise<unknown>, queue?: TopicQueue}>} the last work of each busy topic */
    tails: Map<string, {
        done: Promise<unknown>;
        queue?: TopicQueue;
    }>;
    pending: number;
    /** @param {Client} client */
    constructor(client: Client);
    /** @param {Publication} event @returns {Promise<Published>} */
    publish(event: Publication): Promise<Published>;
    /** Starts a call unless too many are pending. @template T @param {() => Promise<T>} start @returns {Promise<T>} */
    admit<T>(start: () => Promise<T>): Promise<T>;
    /**
     * Runs work after the earlier publishes to these topics, and before later ones.
     * @template T @param {string[]} topics @param {() => Promise<T>} work @param {TopicQueue} [queue] @returns {Promise<T>}
     */
    inTurn<T>(topics: string[], work: () => Promise<T>, queue?: TopicQueue): Promise<T>;
}
/** Consecutive publishes to one topic. */
export declare class TopicQueue {
    client: Client;
    tokens: import("./tokens.js").Tokens;
    /** @type {Pending[]} */
    waiting: Pending[];
    finished: boolean;
    limit: number;
    pause: AbortController;
    unsettled: number;
    /** @type {(() => void) | undefined} extends the pipeline, while there is one */
    flush: (() => void) | undefined;
    /** @param {Client} client */
    constructor(client: Client);
    /** @param {Publication} event @returns {Promise<Published>} */
    add(event: Publication): Promise<Published>;
    drain(): Promise<void>;
    /** The WebSocket for a call's first attempt, if one can replace the request. @param {Pending} call */
    socketFor({ event, failures, alone }: Pending): Socket | undefined;
    /** Sends the leading ephemeral events, and those that follow meanwhile, until all have a reply. @param {Socket} socket */
    pipeline(socket: Socket): Promise<void>;
    /** Removes the calls of the next request from the queue. */
    take(): {
        calls: Pending[];
        items: string[];
    };
    /** Makes one attempt, and throws its first failure. @param {Pending[]} calls @param {string[]} items */
    send(calls: Pending[], items: string[]): Promise<void>;
    /** Rejects the calls that a failure is final for, and prepares the retry of the others. @param {Pending[]} calls @param {any} err @param {string} token */
    recover(calls: Pending[], err: any, token: string): Promise<void>;
    /** A failure counts for queued calls too, so that an outage rejects them together. @param {Pending[]} calls @param {any} err */
    backOff(calls: Pending[], err: any): Promise<void>;
}
