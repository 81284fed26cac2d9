import { Barriers } from "./barrier.js";
import { Publication } from "./publication.js";
import { Unproxied } from "./wire.js";
import type { Client, Published, PublishOptions, Scheduled } from "./pushd.js";
import type { Socket } from "./socket.js";
export type Pending = {
    event: Publication;
    settle: (result: any, failed?: boolean) => void;
    /**
     * of its topic's requests, since one succeeded or the call was made
     */
    failures: number;
    /**
     * the subscriptions before it, until they have taken effect
     */
    held?: Promise<unknown>;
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
export type BatchEvent = {
    topic: string;
    data?: any;
} & Pick<PublishOptions, "id" | "type" | "contentType" | "headers" | "ack">;
export type BatchFailure = {
    error: {
        code: string;
        message: string;
        retry_after_ms?: number;
    };
};
/** The queues of one client. */
export declare class Publisher {
    client: Client;
    barriers: Barriers;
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
    /** @param {unknown[]} args of Client.publish @returns {Promise<Published | Scheduled>} */
    publishOrSchedule(args: unknown[]): Promise<Published | Scheduled>;
    /** @param {unknown[]} args of Client.publishBatch @returns {Promise<(Published | Scheduled | BatchFailure)[]>} */
    publishBatch(args: unknown[]): Promise<(Published | Scheduled | BatchFailure)[]>;
    /**
     * All attempts have one Idempotency-Key, so a retry gets the first result and cannot cancel a later event.
     * @param {string} topic @param {string|number} key @param {Pick<PublishOptions, "tries"|"signal">} [options] @returns {Promise<boolean>}
     */
    cancel(topic: string, key: string | number, { tries, signal }?: Pick<PublishOptions, "tries" | "signal">): Promise<boolean>;
    /**
     * Repeats a request until a node confirms it with 204, and then returns true.
     * @param {string} path @param {RequestInit} init @param {number} tries @param {import("./tokens.js").Tokens} tokens @returns {Promise<boolean>}
     */
    command(path: string, init: RequestInit, tries: number, tokens: import("./tokens.js").Tokens): Promise<boolean>;
    /** Starts a call unless too many are pending. @template T @param {() => Promise<T>} start @returns {Promise<T>} */
    admit<T>(start: () => Promise<T>): Promise<T>;
    /**
     * Runs work after the earlier subscriptions that could miss it and the earlier publishes to these topics, and before later publishes.
     * @template T @param {string[]} topics @param {boolean} ephemeral @param {() => Promise<T>} work @param {TopicQueue} [queue] @returns {Promise<T>}
     */
    inTurn<T>(topics: string[], ephemeral: boolean, work: () => Promise<T>, queue?: TopicQueue): Promise<T>;
}
/** Consecutive publishes to one topic. */
export declare class TopicQueue extends Unproxied {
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
    /** @param {Publication} event @param {Promise<unknown>} [held] @returns {Promise<Published>} */
    add(event: Publication, held?: Promise<unknown>): Promise<Published>;
    drain(): Promise<void>;
    /** The WebSocket for a call's first attempt, if one can replace the request. @param {Pending} call */
    socketFor({ event, failures, alone, held }: Pending): Socket | undefined;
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
