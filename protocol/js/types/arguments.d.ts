export type Kind = ((value: any, at: string, given: Record<string, unknown>) => any) & {
    required?: boolean;
    critical?: boolean;
};
export type NameRules = {
    /**
     * other names of options
     */
    aliases?: Record<string, string>;
    /**
     * names whose request would go unmet, each with what to do instead. They are matched
     * in lower case and without separators. The third item is an option that meets the request if it is given too
     */
    refused?: [RegExp, string, string?][];
    /**
     * every unknown name is a TypeError
     */
    strict?: boolean;
    /**
     * returns what to add to the message about an unknown name
     */
    cause?: (given: Record<string, unknown>) => string;
};
/**
 * Declares an entry point. The result takes a call's arguments, and returns them converted.
 * @param {string} name @param {Record<string, Kind>} parameters in order @returns {(args: ArrayLike<unknown>) => any[]}
 */
export declare function signature(name: string, parameters: Record<string, Kind>): (args: ArrayLike<unknown>) => any[];
/**
 * The kind of an options object. The result is a copy without the options that select their default. It keeps unknown
 * properties, which callbacks may use through this.
 * @param {Record<string, Kind>} kinds @param {NameRules} [rules] @returns {Kind}
 */
export declare function record(kinds: Record<string, Kind>, { aliases, refused, strict, cause }?: NameRules): Kind;
/** The options that another entry point declares. @param {object} options @param {Record<string, Kind>} kinds @returns {object} */
export declare function pick(options: object, kinds: Record<string, Kind>): object;
/** @param {string} want for the error @param {Kind} read returns undefined for an invalid value @returns {Kind} */
export declare function kind(want: string, read: Kind): Kind;
/** A kind without a default. @param {Kind} read @returns {Kind} */
export declare function required(read: Kind): Kind;
/** A kind whose invalid value is a TypeError even under a misspelled name. @param {Kind} read @returns {Kind} */
export declare function critical(read: Kind): Kind;
/** A kind whose default is the unsafe choice, so that null does not select it. @param {Kind} read */
export declare function notNull(read: Kind): Kind;
/** A kind that the result does not depend on: an invalid value gets a warning. @param {Kind} read @param {unknown} [fallback] @returns {Kind} */
export declare function lenient(read: Kind, fallback?: unknown): Kind;
/** A kind for which false, as in enabled && callback, selects the default too. @param {Kind} read @returns {Kind} */
export declare function unlessFalse(read: Kind): Kind;
/** One value, an array or a Set, as an array. @param {Kind} item @returns {Kind} */
export declare function listOf(item: Kind): Kind;
/** A number or its text. @param {string} want @param {(n: number) => boolean} [valid] */
export declare function numeric(want: string, valid?: (n: number) => boolean): Kind;
/** Milliseconds, or a duration such as "30s". @param {number} least */
export declare function milliseconds(least: number): Kind;
/** An object with a method. @param {string} method @param {string} want */
export declare function having(method: string, want: string): Kind;
export declare const ANY: Kind;
export declare const STRING: Kind;
export declare const FUNCTION: Kind;
export declare const CALLBACK: Kind;
export declare const SIGNAL: Kind;
/** What has a text of its own, as a database's id class does. It is returned unchanged. */
export declare const TEXT: Kind;
/** Other objects and strings count as true, with a warning. */
export declare const FLAG: Kind;
/** @type {Kind} */
export declare const JSON_VALUE: Kind;
