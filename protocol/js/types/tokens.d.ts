import type { Client } from "./pushd.js";
/**
 * Obtains and replaces the token of one sign-in, which lasts until client.close(). Concurrent callers share one call of getToken.
 * A call keeps the Tokens that it began with. After close() they fetch nothing, because getToken may then speak for another user.
 */
export declare class Tokens {
    client: Client;
    token: string;
    stop: ((reason?: any) => void) | undefined;
    timer: any;
    /** @type {Promise<string> | undefined} */
    fetching: Promise<string> | undefined;
    key: symbol;
    closing: AbortController;
    doubted: boolean;
    /** @param {Client} client @param {string} token */
    constructor(client: Client, token: string);
    /** Whether client.close() has ended this sign-in. */
    get closed(): boolean;
    get renewable(): boolean;
    /** The token in use, fetched if there is none. @returns {Promise<string>} */
    current(): Promise<string>;
    /**
     * Replaces the token. After a failure the previous one stays in use. A call of getToken that is overdue has failed, but
     * its token is still used if no other has arrived, because a user may take minutes to sign in.
     * @returns {Promise<string>}
     */
    fetch(): Promise<string>;
    /** Limits the wait for a pending getToken, and lets the next user's publishes pass those that depend on it. */
    close(): void;
    /** Forgets an expired or revoked token; false if there is no way to get another. @param {string} used */
    drop(used: string): boolean;
    /**
     * Whether err denies a permission and there is a different token, which may grant it. If getToken fails temporarily, that
     * failure becomes the denial's cause.
     * @param {string} used the token before the attempt; "" if the attempt fetched its own @param {any} err
     */
    renew(used: string, err: any): Promise<boolean>;
}
