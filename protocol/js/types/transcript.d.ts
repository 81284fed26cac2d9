import { PushdError } from "./wire.js";
import type { Client, Gap, PushdEvent } from "./pushd.js";
/** @import { Client, Gap, PushdEvent } from "./pushd.js" */
export declare const SILENCE_MS = 120000;
/** @param {PushdEvent} event @returns {boolean} */
export declare function isRestart({ type, data }: PushdEvent): boolean;
/** @param {string} topic */
export declare function expiredError(topic: string): PushdError;
/** @param {string} topic */
export declare function closedError(topic: string): PushdError;
/** @param {string} topic */
export declare function restartedError(topic: string): PushdError;
/** @param {string} topic */
export declare function failedError(topic: string): PushdError;
/**
 * Returns the offset of a stream's last restart, or 0. It never rejects: a reader that misses a restart here meets it later.
 * @param {Client} client @param {string} topic @param {AbortSignal} [signal] @returns {Promise<number>}
 */
export declare function lastRestart(client: Client, topic: string, signal?: AbortSignal): Promise<number>;
/** Like lastRestart, but it rejects if the search fails. @param {Client} client @param {string} topic @param {AbortSignal} [signal] @returns {Promise<number>} */
export declare function findRestart(client: Client, topic: string, signal?: AbortSignal): Promise<number>;
/** Checks the events of one stream, in order. */
export declare class Transcript {
    topic: string;
    first: number;
    offset: number;
    numbered: boolean;
    stem: string;
    /** @param {string} topic @param {number} first the offset of the restart at which to begin, or 0 */
    constructor(topic: string, first: number);
    /** Whether an event is part of the text's attempt or a later one. Ephemeral events are not. Pass every event, so that it learns the stem. @param {PushdEvent} event */
    includes({ offset, id }: PushdEvent): boolean;
    /** Whether a gap costs only attempts that were replaced. @param {Gap} gap */
    survives({ reason, to }: Gap): boolean;
    /** Returns what an included event adds to the text. It throws if the event fails the stream. @param {PushdEvent} event @returns {string} */
    read(event: PushdEvent): string;
}
