import { PushdError, startTimer } from "./wire.js";

/** @import { Client } from "./pushd.js" */

const WEB_PAGE = /<(!doctype|html\b|meta\s|\/\w+>)/i;
const NOT_IN_HEADERS = /[^\t -~\x80-\xff]/;
const MAX_HEADER_LENGTH = 32 << 10; // a node reads no longer request head

/**
 * Obtains and replaces the token of one sign-in, which lasts until client.close(). Concurrent callers share one call of getToken.
 * A call keeps the Tokens that it began with. After close() they fetch nothing, because getToken may then speak for another user.
 */
export class Tokens {
  /** @type {Promise<string> | undefined} */
  fetching;
  /** @internal @type {((token: string) => void) | undefined} resolves fetching */
  resume;
  /** @internal */
  version = 0; // counts the changes of the token, after which an overdue call's result is obsolete
  key = Symbol(); // the same through a reactive proxy, unlike the object
  closing = new AbortController(); // stops this sign-in's workers
  doubted = false; // a node has rejected the last token in a WebSocket handshake

  /** @param {Client} client @param {string} token */
  constructor(client, token) {
    this.client = client;
    this.token = token;
  }

  /** Whether client.close() has ended this sign-in. */
  get closed() { return this.closing.signal.aborted; }

  get renewable() { return !!this.client.getToken && !this.closed; }

  /** The token in use, fetched if there is none. @returns {Promise<string>} */
  async current() {
    return this.token || (this.renewable ? this.fetch() : this.fetching ?? "");
  }

  /**
   * Replaces the token. After a failure the previous one stays in use. A call of getToken that is overdue has failed, but
   * its token is still used if no other has arrived, because a user may take minutes to sign in.
   * @returns {Promise<string>}
   */
  fetch() {
    return this.fetching ??= new Promise((resolve, reject) => {
      const { version } = this, { pingMs, timeoutMs } = this.client.options;
      this.resume = resolve;
      this.stop = reject;
      this.limit(pingMs + timeoutMs);
      this.ask().then((token) => {
        if (this.resume === resolve) resolve(this.use(token));
        else if (this.version === version && (this.renewable || this.resume)) this.adopt(this.use(token));
      }, reject);
    }).finally(() => {
      clearTimeout(this.timer);
      this.resume = undefined;
      if (this.renewable) this.fetching = undefined; // otherwise the result is final
    });
  }

  /** @internal Calls getToken, and checks its result. @returns {Promise<string>} */
  async ask() {
    /** @type {any} */
    let token;
    try {
      token = await this.client.getToken?.();
    } catch (/** @type {any} */ err) {
      throw this.failure(`getToken failed: ${typeof err === "string" ? err : err?.message}`);
    }
    if (token && typeof token !== "string" && !token.constructor?.isBuffer?.(token)) throw new PushdError("no_token", "getToken must return the token as a string, such as await response.text()", 401);
    if (WEB_PAGE.test(token)) throw this.failure("getToken returned a web page, such as a login form, instead of a token");
    return String(token || "");
  }

  /** @internal Ends the wait for the pending getToken after ms. @param {number} ms */
  limit(ms) {
    clearTimeout(this.timer);
    this.timer = startTimer(() => {
      this.doubted = false; // a late token may have expired, which says nothing about the next one
      this.stop?.(this.failure(`getToken timed out after ${ms} ms`));
    }, ms);
  }

  /** @internal An error that is temporary if getToken can be called again. @param {string} message */
  failure(message) { return new PushdError("no_token", message, this.renewable ? 0 : 401); }

  /** @internal Sets the token, also for those who wait for one. @param {string} token */
  use(token) {
    this.token = token;
    this.version++;
    if (token && this.resume) {
      this.resume(token);
      this.resume = undefined;
    }
    return token;
  }

  /** @internal Continues the open WebSockets with a token. @param {string} token */
  adopt(token) {
    if (!this.closed) for (const socket of this.client.sockets) socket.adopt(token);
  }

  /** @internal The header for a token. No node ever rejects a token that cannot be sent, so it is dropped here. @param {string} token */
  authorization(token) {
    const text = token.trim();
    if (text.length <= MAX_HEADER_LENGTH && !NOT_IN_HEADERS.test(text)) return { Authorization: "Bearer " + text };
    this.drop(token);
    throw this.failure("the token is too long for an HTTP header, or has a character such as a line break");
  }

  /** Limits the wait for a pending getToken, and lets the next user's publishes pass those that depend on it. */
  close() {
    this.closing.abort();
    if (!this.fetching) return;
    this.client.publisher.tails.clear();
    this.limit(this.client.options.timeoutMs);
  }

  /** Forgets an expired or revoked token; false if there is no way to get another. @param {string} used */
  drop(used) {
    if (this.renewable && used && this.token === used) this.use("");
    return this.renewable;
  }

  /**
   * Whether err denies a permission and there is a different token, which may grant it. If getToken fails temporarily, that
   * failure becomes the denial's cause.
   * @param {string} used the token before the attempt; "" if the attempt fetched its own @param {any} err
   */
  async renew(used, err) {
    if (!this.renewable || err?.code !== "forbidden" && err?.code !== "unauthorized") return false;
    used ||= this.token;
    const fresh = await (this.token === used ? this.fetch() : this.current()).catch((cause) => {
      if (cause.temporary && err instanceof PushdError) err.cause = cause;
      return used;
    });
    if (fresh === used) return false;
    this.adopt(fresh);
    return true;
  }
}
