export declare const UPLOAD_BYTES_PER_MS = 16;
export declare const USER_AGENT = "pushd-js/1";
/** An error with a stable code, such as "forbidden". If temporary is true, the same request may succeed later. */
export declare class PushdError extends Error {
    code: string;
    status: number;
    retryAfterMs: number;
    /** @param {string} code @param {string} message */
    constructor(code: string, message: string, status?: number, retryAfterMs?: number);
    get temporary(): boolean;
}
/**
 * An object that Vue and Alpine never wrap in a reactive proxy, because it has a toStringTag. So it, and what it holds, can be
 * compared by identity. An object whose state a template may show must not be one.
 */
export declare class Unproxied {
    get [Symbol.toStringTag](): string;
}
/**
 * Calls handle when a signal aborts, until the returned function is called. Thousands of calls may share a signal, so they share one listener.
 * @param {AbortSignal|null|undefined} signal @param {() => void} handle @returns {() => void}
 */
export declare function onAbort(signal: AbortSignal | null | undefined, handle: () => void): () => void;
/**
 * Stops waiting for a result when a signal aborts. What an application supplies, such as getToken or fetch, may ignore signals.
 * @template T @param {T | Promise<T>} result @param {AbortSignal|null|undefined} signal @returns {Promise<T>}
 */
export declare function abortable<T>(result: T | Promise<T>, signal: AbortSignal | null | undefined): Promise<T>;
/** Runs an application's callback without waiting for it, and logs its failure. @param {() => unknown} run */
export declare function runLogged(run: () => unknown): void;
/** setTimeout for a delay that an application has chosen, which may be Infinity. @param {() => void} run @param {number} ms @returns {any} */
export declare function startTimer(run: () => void, ms: number): any;
/**
 * Measures on both clocks, because the monotonic one can stop during a suspend, and the wall clock can be set back.
 * @returns {() => number} the milliseconds since this call
 */
export declare function stopwatch(): () => number;
/** Aborts a request that takes too long, or that is no longer wanted. */
export declare class TimeLimit {
    ms: number;
    aborter: AbortController;
    signal: AbortSignal;
    detach: () => void;
    timer: any;
    /** @param {number} ms @param {AbortSignal?} [wanted] */
    constructor(ms: number, wanted?: AbortSignal | null);
    /** @param {number} [ms] from now on */
    set(ms?: number): void;
    clear(): void;
    end(): void;
}
/**
 * fetch with a User-Agent, which some server runtimes omit. A browser sends its own, and another would need a preflight.
 * @param {string} url @param {RequestInit} init @returns {Promise<Response>}
 */
export declare function defaultFetch(url: string, init: RequestInit): Promise<Response>;
/** The text of an answer: as it comes, or whole where the runtime cannot decode a stream. @param {Response} r @param {TimeLimit} limit @param {() => number} silenceMs @returns {AsyncGenerator<string>} */
export declare function chunks(r: Response, limit: TimeLimit, silenceMs: () => number): AsyncGenerator<string>;
export type Block = {
    id?: string;
    event?: string;
    data?: string;
    retry?: number;
};
/**
 * Splits a stream into its blocks. pushd ends lines with LF.
 * @typedef {{id?: string, event?: string, data?: string, retry?: number}} Block
 * @param {AsyncIterable<string>} text @returns {AsyncGenerator<Block>}
 */
export declare function blocks(text: AsyncIterable<string>): AsyncGenerator<Block>;
/** The error for a response that is not a success. @param {Response} r @param {string} base @returns {Promise<PushdError>} */
export declare function responseError(r: Response, base: string): Promise<PushdError>;
/** Gives a binary event its data. @param {any} event */
export declare function decode(event: any): void;
/** @param {string} text */
export declare function parse(text: string): any;
/** @param {string[]} topics @param {Record<string, any>} more */
export declare function query(topics: string[], more: Record<string, any>): URLSearchParams;
/** @param {any} err @param {string} base */
export declare function asPushdError(err: any, base: string): PushdError;
/** @param {{code: string, message?: string, detail?: string, status?: number, retry_after_ms?: number}} error a reply's error, or a problem */
export declare function replyError({ code, message, detail, status, retry_after_ms }: {
    code: string;
    message?: string;
    detail?: string;
    status?: number;
    retry_after_ms?: number;
}): PushdError;
/** @param {any} err */
export declare function temporary(err: any): any;
/** Whether a request may have changed something although it failed. @param {any} err */
export declare function mayHaveActed(err: any): boolean;
export declare function newID(): string;
/** Doubles with each attempt. Chance keeps the clients of a fallen node apart. @param {number} attempt */
export declare function backoff(attempt: number): number;
/** A random part of the outage so far: timeouts spread the clients of a lost node quickly, and a short outage stays short. @param {number} awayMs */
export declare function reconnectPause(awayMs: number): number;
/** @param {number} ms @param {AbortSignal?} [signal] ends it early @param {boolean} [idle] Node may exit meanwhile @returns {Promise<void>} */
export declare function sleep(ms: number, signal?: AbortSignal | null, idle?: boolean): Promise<void>;
export declare const SEGMENT: import("./arguments.js").Kind;
/**
 * Turns any text, such as a user id, into exactly one topic segment. Each UTF-8 byte outside A-Z a-z 0-9 _ - : @ = is
 * written as ~XX in upper-case hex, so "auth0|a.b" becomes "auth0~7Ca~2Eb".
 * @param {string|number} text @returns {string}
 */
export declare function escapeSegment(text: string | number): string;
