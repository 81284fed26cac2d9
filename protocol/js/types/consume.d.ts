import type { Client, LeasedEvent, Handler } from "./pushd.js";
import type { Tokens } from "./tokens.js";
/** One call of client.consume. */
export declare class ConsumerWorker {
    client: Client;
    tokens: Tokens;
    /** @type {string} */
    name: string;
    /** @type {Handler} */
    handler: Handler;
    options: {
        concurrency: any;
        timeout: any;
        worker: any;
        onGap: any;
        onError: any;
        signal: any;
    };
    lease: string | undefined;
    /** Events that are running or being settled. @type {Set<Promise<void>>} */
    running: Set<Promise<void>>;
    /** Receipts that wait for the request in flight, by kind of request. @type {Map<string, {receipt: string, resolve: (err: any) => void}[]>} */
    queues: Map<string, {
        receipt: string;
        resolve: (err: any) => void;
    }[]>;
    /** @type {(value?: any) => void} */
    wake: (value?: any) => void;
    /** Why a result could not be stored while stopping. @type {any} */
    unsettled: any;
    settleFailures: number;
    /** @param {Client} client @param {Tokens} tokens @param {unknown[]} args those of client.consume */
    constructor(client: Client, tokens: Tokens, args: unknown[]);
    /** Works until stop aborts, the client closes or an error is permanent, and then waits for the running handlers. @param {AbortController} stop */
    run(stop: AbortController): Promise<void>;
    /** @param {AbortSignal} stopped @param {AbortSignal} signal aborts the request */
    pull(stopped: AbortSignal, signal: AbortSignal): Promise<void>;
    /** @param {LeasedEvent} event @param {() => number} ageMs of its pull @param {AbortSignal} stopped */
    start(event: LeasedEvent, ageMs: () => number, stopped: AbortSignal): void;
    /**
     * Handles one event and stores the result. The lease began at an unknown time during the pull, so it is first confirmed
     * if it may have expired, or may do so before keep extends it.
     * @param {LeasedEvent} event @param {() => number} ageMs of its pull @param {AbortSignal} stopped
     */
    process(event: LeasedEvent, ageMs: () => number, stopped: AbortSignal): Promise<void>;
    /**
     * Runs the handler under its lease. The result is true to acknowledge, the options of a nack, or false if the expiry has counted as the failure.
     * @param {LeasedEvent} event @returns {Promise<boolean|object>}
     */
    handle(event: LeasedEvent): Promise<boolean | object>;
    /** Calls the handler. One that times out is abandoned, because it may never return. @param {LeasedEvent} event @param {AbortController} attempt */
    call(event: LeasedEvent, attempt: AbortController): Promise<any>;
    /** Extends a lease after each third of it. @param {LeasedEvent} event @param {AbortController} lost @param {AbortSignal} finished */
    keep({ receipt, lease_ms: leaseMs }: LeasedEvent, lost: AbortController, finished: AbortSignal): Promise<void>;
    /** Like submit, for up to SETTLE_MS. @param {string} action @param {object} options @param {string} receipt */
    submitInTime(action: string, options: object, receipt: string): Promise<any>;
    /**
     * Sends a receipt until its result is final or signal aborts, and returns the error, if any. It retries outside the
     * queue, so that a partition without a leader does not delay the receipts of others.
     * @param {string} action @param {object} options @param {string} receipt @param {AbortSignal} signal
     */
    submit(action: string, options: object, receipt: string, signal: AbortSignal): Promise<any>;
    /** Sends a queue in batches until it is empty. @param {string} kind @param {string} action @param {object} options */
    drain(kind: string, action: string, options: object): Promise<void>;
    /** The time limit grows each time that all nodes have failed. @param {number} failures */
    timeoutMs(failures: number): number;
    /** One attempt, and another if a new token may help. @param {string} action @param {object} body @param {number} timeoutMs @param {AbortSignal} [signal] */
    send(action: string, body: object, timeoutMs: number, signal?: AbortSignal): Promise<any>;
    /** @param {any} err @param {LeasedEvent} [event] */
    report(err: any, event?: LeasedEvent): void;
    /** A callback that fails does not stop the worker. @param {Function} callback @param {any[]} values */
    tell(callback: Function, ...values: any[]): void;
}
