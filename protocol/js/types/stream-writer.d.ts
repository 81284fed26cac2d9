import { PushdError } from "./wire.js";
import type { Client, Page, Published, PublishOptions } from "./pushd.js";
export type WriterOptions = {
    client: Client;
    onStop?: (id: string) => unknown;
    silenceMs?: number;
};
/**
 * The page with the last event. A replica without a leader may not know the stream yet, which must not pass for unknown.
 * @param {Client} client @param {string} topic @param {(page: Page) => unknown} [suffices] whether a page is current enough
 * @param {number} [count] of last events @returns {Promise<Page>}
 */
export declare function lastPage(client: Client, topic: string, suffices?: (page: Page) => unknown, count?: number): Promise<Page>;
/** @param {Client} client @param {string} topic @param {string} outcome @param {number} [ifMatch] @returns {Promise<Published>} */
export declare function endStream(client: Client, topic: string, outcome: string, ifMatch?: number): Promise<Published>;
/** Writes a new topic once, and ends it whatever happens. Each id ends with the event's intended offset, so chunks are sent without waiting. */
export declare class PlainWriter {
    id: string;
    topic: string;
    options: WriterOptions;
    client: Client;
    writer: string;
    offset: number;
    /** @type {number | undefined} of the topic at the start */
    epoch: number | undefined;
    ended: PushdError;
    /** @param {string} id @param {string} topic @param {WriterOptions} options */
    constructor(id: string, topic: string, options: WriterOptions);
    /** Publishes the start. It returns nothing if the stream was stopped before it began. @returns {Promise<Published | undefined>} */
    claim(): Promise<Published | undefined>;
    /**
     * Copies the source and ends the topic. It never rejects.
     * @param {ReadableStreamDefaultReader<string>} source @param {string | undefined} cursor of the start @param {(err: unknown) => void} report
     */
    write(source: ReadableStreamDefaultReader<string>, cursor: string | undefined, report: (err: unknown) => void): Promise<void>;
    /** Gives up before the first chunk. */
    abandon(): Promise<void>;
    /**
     * Copies the source until it ends or halt aborts, and returns whether a restart was the cause.
     * @param {ReadableStreamDefaultReader<string>} source @param {string | undefined} cursor @param {AbortController} halt
     */
    run(source: ReadableStreamDefaultReader<string>, cursor: string | undefined, halt: AbortController): Promise<boolean>;
    /** @param {ReadableStreamDefaultReader<string>} source @param {AbortController} halt aborted by the first failed publish */
    copy(source: ReadableStreamDefaultReader<string>, halt: AbortController): Promise<void>;
    /** @param {string|undefined} data @param {PublishOptions} options @returns {Promise<Published>} */
    append(data: string | undefined, options: PublishOptions): Promise<Published>;
    /** The payload is empty, so that a page which appends every event's data is unaffected. @param {AbortSignal} signal */
    sendHeartbeats(signal: AbortSignal): Promise<void>;
    /**
     * Ends the topic. If it cannot, as without the permission end, an event that is not a chunk makes the readers fail.
     * @param {string} outcome @returns {Promise<void>}
     */
    finish(outcome: string): Promise<void>;
    /** The end is conditional, because it would otherwise decide the outcome of a restart that this writer has not seen. @param {string} outcome */
    endUnlessReplaced(outcome: string): Promise<void>;
    stopped(): Promise<void>;
    existsError(): PushdError;
    disturbedError(): PushdError;
}
/**
 * Writes one attempt, which replaces the earlier ones, and leaves the topic open if it fails. Every request is conditional
 * on the offset of the previous one, so a replaced writer stores nothing. Such requests cannot be batched, so chunks are joined.
 */
export declare class RestartingWriter extends PlainWriter {
    restart: number;
    requests: number;
    unsent: string;
    /** @type {Promise<void> | undefined} while there is text to send */
    sending: Promise<void> | undefined;
    /** Publishes the restart. It returns nothing if the stream is complete or stopped. @param {boolean} [exclusive] the topic must be new */
    claim(exclusive?: boolean): Promise<Published | undefined>;
    abandon(): Promise<void>;
    /** Completes the stream unless it was halted. It throws unless this attempt is complete or stopped. @param {AbortSignal} halted */
    conclude(halted: AbortSignal): Promise<void>;
    /** Stores the unsent text, and what is added meanwhile. @param {AbortSignal} signal */
    send(signal: AbortSignal): Promise<void>;
    /** Explains the refusal of a conditional request. @param {Promise<Published>} request @returns {Promise<Published>} */
    fenced(request: Promise<Published>): Promise<Published>;
    checkRestart(): Promise<void>;
    /** Of a topic that has ended. An end that has expired counts as a failure. @returns {Promise<"complete"|"stopped"|"failed">} */
    outcome(): Promise<"complete" | "stopped" | "failed">;
}
