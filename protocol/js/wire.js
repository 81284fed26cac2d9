// Requests, answers and what stands in them.

import { kind, required, signature } from "./arguments.js";
import { fromBase64, utf8 } from "./bytes.js";
import { parseExactly } from "./json.js";

const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 4000;
const FIRST_RECONNECT_MS = 500, LONGEST_RECONNECT_MS = 10000;
const LONGEST_RETRY_AFTER_MS = 300000;
const LONGEST_TIMER_MS = 2 ** 31 - 1; // setTimeout runs a longer delay immediately
export const UPLOAD_BYTES_PER_MS = 16; // the slowest upload that is waited for
export const USER_AGENT = "pushd-js/1"; // some firewalls reject a request without one

/** An error with a stable code, such as "forbidden". If temporary is true, the same request may succeed later. */
export class PushdError extends Error {
  /** @internal */
  fromProxy = false; // the response is not pushd's
  /** @internal */
  transient = false; // temporary whatever the status
  /** @internal */
  stalled = false; // a WebSocket has timed out
  /** @internal */
  timedOut = false; // an HTTP request has
  /** @internal */
  lastOffset = 0; // of the topic, after offset_mismatch

  /** @param {string} code @param {string} message */
  constructor(code, message, status = 0, retryAfterMs = 0) {
    super(message);
    this.name = "PushdError";
    this.code = code;
    this.status = status; // 0: no answer came
    this.retryAfterMs = retryAfterMs;
  }

  get temporary() {
    return this.transient || [0, 408, 425, 429].includes(this.status) || this.status >= 500;
  }
}

/**
 * An object that Vue and Alpine never wrap in a reactive proxy, because it has a toStringTag. So it, and what it holds, can be
 * compared by identity. An object whose state a template may show must not be one.
 */
export class Unproxied {
  get [Symbol.toStringTag]() { return "Unproxied"; }
}

/** @type {WeakMap<AbortSignal, Set<() => void>>} */
const abortHandlers = new WeakMap();

/**
 * Calls handle when a signal aborts, until the returned function is called. Thousands of calls may share a signal, so they share one listener.
 * @param {AbortSignal|null|undefined} signal @param {() => void} handle @returns {() => void}
 */
export function onAbort(signal, handle) {
  if (!signal) return () => {};
  const handlers = abortHandlers.get(signal) ?? new Set();
  abortHandlers.set(signal, handlers.add(handle));
  if (handlers.size === 1) signal.addEventListener("abort", dispatchAbort);
  return () => { if (handlers.delete(handle) && !handlers.size) signal.removeEventListener("abort", dispatchAbort); };
}

/** @this {AbortSignal} */
function dispatchAbort() { abortHandlers.get(this)?.forEach((handle) => handle()); }

/**
 * Stops waiting for a result when a signal aborts. What an application supplies, such as getToken or fetch, may ignore signals.
 * @template T @param {T | Promise<T>} result @param {AbortSignal|null|undefined} signal @returns {Promise<T>}
 */
export function abortable(result, signal) {
  return new Promise((resolve, reject) => {
    const abort = () => {
      detach();
      reject(signal?.reason);
    };
    const detach = onAbort(signal, abort);
    if (signal?.aborted) abort();
    Promise.resolve(result).then(resolve, reject).then(detach);
  });
}

/** Runs an application's callback without waiting for it, and logs its failure. @param {() => unknown} run */
export function runLogged(run) { (async () => run())().catch((err) => console.error(err)); }

/** setTimeout for a delay that an application has chosen, which may be Infinity. @param {() => void} run @param {number} ms @returns {any} */
export function startTimer(run, ms) { return setTimeout(run, Math.min(ms, LONGEST_TIMER_MS)); }

/**
 * Measures on both clocks, because the monotonic one can stop during a suspend, and the wall clock can be set back.
 * @returns {() => number} the milliseconds since this call
 */
export function stopwatch() {
  const now = () => globalThis.performance?.now() ?? 0, monotonic = now(), wall = Date.now();
  return () => Math.max(now() - monotonic, Date.now() - wall);
}

/** The reason with which a TimeLimit aborts a request that takes too long. */
class RequestTimeout extends Error {}

/** Aborts a request that takes too long, or that is no longer wanted. */
export class TimeLimit {
  /** @param {number} ms @param {AbortSignal?} [wanted] */
  constructor(ms, wanted) {
    this.ms = ms;
    this.aborter = new AbortController();
    this.signal = this.aborter.signal;
    const stop = () => this.aborter.abort(wanted?.reason);
    this.detach = onAbort(wanted, stop);
    if (wanted?.aborted) stop();
    this.set(ms);
  }

  /** @param {number} [ms] from now on */
  set(ms = this.ms) {
    this.ms = ms;
    this.clear();
    this.timer = startTimer(() => this.aborter.abort(new RequestTimeout(`timed out after ${Math.round(ms)} ms`)), ms);
  }

  clear() { clearTimeout(this.timer); }

  end() {
    this.clear();
    this.detach();
    this.aborter.abort();
  }
}

/**
 * fetch with a User-Agent, which some server runtimes omit. A browser sends its own, and another would need a preflight.
 * @param {string} url @param {RequestInit} init @returns {Promise<Response>}
 */
export function defaultFetch(url, init) {
  const named = globalThis.location || Object.keys(init.headers ?? {}).some((name) => name.toLowerCase() === "user-agent");
  return fetch(url, named ? init : { ...init, headers: { "User-Agent": USER_AGENT, ...init.headers } });
}

/** The text of an answer: as it comes, or whole where the runtime cannot decode a stream. @param {Response} r @param {TimeLimit} limit @param {() => number} silenceMs @returns {AsyncGenerator<string>} */
export async function* chunks(r, limit, silenceMs) {
  const reader = typeof TextDecoder === "function" && r.body?.getReader?.(), { signal } = limit;
  if (!reader) {
    limit.set(silenceMs());
    return yield await abortable(r.text(), signal);
  }
  const decoder = new TextDecoder();
  for (;;) {
    limit.set(silenceMs());
    // In Node, a read never settles if the request is aborted after its last byte has arrived.
    const { value, done } = await abortable(reader.read(), signal);
    limit.clear(); // the reader may take its time
    if (done) return;
    yield decoder.decode(value, { stream: true });
  }
}

/**
 * Splits a stream into its blocks. pushd ends lines with LF.
 * @typedef {{id?: string, event?: string, data?: string, retry?: number}} Block
 * @param {AsyncIterable<string>} text @returns {AsyncGenerator<Block>}
 */
export async function* blocks(text) {
  let rest = "";
  /** @type {any} */
  let block = {};
  for await (const chunk of text) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const [, name, value] = /^(\w+): ?(.*)$/s.exec(line) ?? [];
      if (name === "data" && "data" in block) block.data += "\n" + value;
      else if (name) block[name] = name === "retry" ? Number(value) : value;
      if (line) continue;
      yield block;
      block = {};
    }
  }
}

/** The error for a response that is not a success. @param {Response} r @param {string} base @returns {Promise<PushdError>} */
export async function responseError(r, base) {
  const p = await r.json().catch(() => null) ?? {};
  const header = r.headers?.get("Retry-After") ?? "";
  const askedMs = isNaN(+header) ? Date.parse(header) - Date.now() : +header * 1000;
  const waitMs = Math.min(Math.max(0, (p.retry_after_ms ?? askedMs) || 0), LONGEST_RETRY_AFTER_MS);
  const coded = typeof p.code === "string";
  const err = new PushdError(coded ? p.code : "http_" + r.status, p.detail ?? `${base} returned ${r.status} ${r.statusText}`, r.status, waitMs);
  err.fromProxy = !coded || !p.detail;
  err.lastOffset = p.expected ?? 0;
  return err;
}

/** Gives a binary event its data. @param {any} event */
export function decode(event) {
  if (event.data_base64 !== undefined) event.data = fromBase64(event.data_base64);
}

/** @param {string} text */
export function parse(text) {
  try {
    return parseExactly(text);
  } catch {
    throw new PushdError("unreachable", "the response is not from pushd; check the proxy");
  }
}

/** @param {string[]} topics @param {Record<string, any>} more */
export function query(topics, more) {
  const q = new URLSearchParams(topics.map((t) => ["topic", t]));
  for (const [name, value] of Object.entries(more)) if (value !== undefined && value !== null) q.set(name, value);
  return q;
}

/** @param {any} err @param {string} base */
export function asPushdError(err, base) {
  if (err instanceof PushdError) return err;
  const page = globalThis.location?.origin ?? base; // browsers don't say which of the two it is
  const refused = err instanceof TypeError && !base.startsWith(page) ? `, or does not allow pages of ${page}` : "";
  const failure = new PushdError("unreachable", `${base} is unreachable${refused}: ${err?.cause?.message ?? err?.message}`);
  failure.timedOut = err instanceof RequestTimeout;
  return failure;
}

/** @param {{code: string, message?: string, detail?: string, status?: number, retry_after_ms?: number}} error a reply's error, or a problem */
export function replyError({ code, message = "", detail = message, status, retry_after_ms }) {
  status ??= code === "too_many_requests" || code === "backlog_full" ? 429 : retry_after_ms ? 503 : code === "internal" ? 500 : 400;
  return new PushdError(code, detail, status, retry_after_ms);
}

/** @param {any} err */
export function temporary(err) { return err?.temporary ?? true; }

/** Whether a request may have changed something although it failed. @param {any} err */
export function mayHaveActed(err) { return err.status ? err.code === "outcome_unknown" : err.code !== "no_token"; }

export function newID() {
  // randomUUID exists on https pages only, and Node 18 has no global crypto. An id must be unique, not secret.
  const bytes = globalThis.crypto?.getRandomValues?.(new Uint8Array(16)) ?? new Uint8Array(16).map(() => Math.random() * 256);
  return Array.from(bytes, (b) => b.toString(16).padStart(2, "0")).join("");
}

/** Doubles with each attempt. Chance keeps the clients of a fallen node apart. @param {number} attempt */
export function backoff(attempt) {
  return Math.random() * Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** attempt);
}

/** A random part of the outage so far: timeouts spread the clients of a lost node quickly, and a short outage stays short. @param {number} awayMs */
export function reconnectPause(awayMs) {
  return Math.random() * Math.min(LONGEST_RECONNECT_MS, Math.max(FIRST_RECONNECT_MS, awayMs));
}

/** @param {number} ms @param {AbortSignal?} [signal] ends it early @param {boolean} [idle] Node may exit meanwhile @returns {Promise<void>} */
export function sleep(ms, signal, idle) {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      detach();
      resolve();
    };
    const detach = onAbort(signal, done);
    /** @type {any} */
    const timer = startTimer(done, ms);
    if (idle) timer.unref?.();
    if (signal?.aborted) done();
  });
}

export const SEGMENT = required(kind("a string or a number", (value) => (typeof value === "string" || Number.isFinite(value) ? value : undefined)));
const escapeArguments = signature("escapeSegment", { text: SEGMENT });

/**
 * Turns any text, such as a user id, into exactly one topic segment. Each UTF-8 byte outside A-Z a-z 0-9 _ - : @ = is
 * written as ~XX in upper-case hex, so "auth0|a.b" becomes "auth0~7Ca~2Eb".
 * @param {string|number} text @returns {string}
 */
export function escapeSegment(text) {
  [text] = escapeArguments(arguments);
  return Array.from(utf8(String(text)), (byte) => {
    const c = String.fromCharCode(byte);
    return /[\w:@=-]/.test(c) ? c : "~" + byte.toString(16).padStart(2, "0").toUpperCase();
  }).join("");
}
