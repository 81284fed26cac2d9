// What a backend needs beside the client: tokens, revocation, webhook signatures and resumable streams.

import { Buffer } from "node:buffer";
import { createHmac, createPublicKey, timingSafeEqual, verify } from "node:crypto";
import { PushdError } from "./wire.js";

/** @import { Client } from "./pushd.js" */

export * from "./resumable.js";

/**
 * @typedef {object} TokenOptions
 * @property {string|Uint8Array} secret a secret, or the contents of the nodes' key file, whose first secret signs
 * @property {string|number} sub the user
 * @property {string[]|Record<string, string[]>} cap permissions, such as ["chat.**=sub,pub"] or {"chat.**": ["sub", "pub"]}
 * @property {number|string} [ttl] seconds, or a duration such as "15m" (s, m, h or d); one hour by default
 * @property {unknown} [info] JSON that other presence members see
 * @property {number} [rate] events per second that the user may publish; unlimited by default
 * @property {string} [jti] an id by which this token can be revoked
 * @property {string} [iss] for nodes with --auth-issuer
 * @property {string|string[]} [aud] for nodes with --auth-audience
 *
 * @typedef {({sub: string|number} | {jti: string}) & {until?: Date|number|string, before?: Date|number|string}} Revocation
 *   until: when the last affected token expires; permanent by default. A number is Unix seconds
 */

const MIN_SECRET_BYTES = 16;
const MAX_TOKEN_LENGTH = 16384;
const MAX_GRANTS = 512;
const MAX_TOPIC_LENGTH = 255;
const PATTERN = /^(\$\*\*|(\$(?!\*))?((\*|[\w:~@=-]+)\.)*(\*\*?|[\w:~@=-]+))$/;
const PERMISSIONS = ["sub", "pub", "hist", "pres", "end", "own", "pull", "admin", "*"];
const WEBHOOK_TOLERANCE_SECONDS = 300;
const MAX_SIGNATURES = 16; // checked per request
const UNIT_SECONDS = new Map([["", 1], ["s", 1], ["m", 60], ["h", 3600], ["d", 86400]]);
const COMMENT_LINE = /^(#|(\/\/+|;+|--)(\s|$)|[-=*_~/ ]+$)/; // as nodes read a key file
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

/**
 * Signs a JSON Web Token with HS256. Invalid options are a TypeError.
 * @param {TokenOptions} options @returns {string}
 */
export function createToken({ secret, sub, cap, ttl = 3600, info, rate, jti, iss, aud, ...unknown }) {
  const [misnamed] = Object.keys(unknown);
  if (misnamed) throw new TypeError(`createToken: unknown option ${misnamed}`);
  if (!(typeof sub === "string" && sub) && !Number.isFinite(sub)) throw new TypeError("createToken: sub must be the user's id");
  if (!isCap(cap)) throw new TypeError('createToken: cap must be a list such as ["chat.**=sub,pub"], or an object such as {"chat.**": ["sub", "pub"]}');
  checkGrants(Array.isArray(cap) ? cap.flatMap(parseEntry) : Object.entries(cap));
  // Nodes read any other rate as unlimited.
  if (rate !== undefined && !(rate > 0 && rate < Infinity)) throw new TypeError("createToken: rate must be a positive number; omit it for no limit");
  const iat = Math.floor(Date.now() / 1000), claims = { sub: String(sub), cap, info, rate, jti, iss, aud, iat, exp: iat + seconds(ttl) };
  const text = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  const token = `${text}.${createHmac("sha256", signingKey(secret)).update(text).digest("base64url")}`;
  if (token.length > MAX_TOKEN_LENGTH) throw new TypeError(`createToken: the token has ${token.length} bytes, and nodes accept ${MAX_TOKEN_LENGTH}; grant a prefix instead of many topics`);
  return token;
}

/** @param {any} cap */
function isCap(cap) {
  if (Array.isArray(cap)) return cap.every((entry) => typeof entry === "string");
  return Object.prototype.toString.call(cap) === "[object Object]" && Object.values(cap).every(Array.isArray);
}

/** Splits an entry of cap as nodes do: each word with an equals sign starts a pattern. @param {string} entry @returns {[string, string[]][]} */
function parseEntry(entry) {
  return entry.trim().split(/[\s,;](?=[^\s,;]*=)/).map((part) => {
    const at = part.lastIndexOf("="), permissions = part.slice(at + 1).match(/[^\s,;]+/g);
    if (at < 0 || !permissions) throw new TypeError(`createToken: cap has ${JSON.stringify(entry)}, want pattern=permissions without spaces in the pattern, such as "chat.**=sub,pub"`);
    return [part.slice(0, at), permissions];
  });
}

/** @param {[string, string[]][]} grants patterns with their permissions */
function checkGrants(grants) {
  if (new Set(grants.map(([pattern]) => pattern)).size > MAX_GRANTS) throw new TypeError(`createToken: cap has more than ${MAX_GRANTS} patterns; grant a prefix instead of many topics`);
  for (const [pattern, permissions] of grants) {
    if (pattern.length > MAX_TOPIC_LENGTH || !PATTERN.test(pattern)) {
      throw new TypeError(`createToken: ${JSON.stringify(pattern)} in cap is not a topic or pattern; use escapeSegment for text such as a user's id`);
    }
    for (const name of permissions) {
      if (!PERMISSIONS.includes(name)) throw new TypeError(`createToken: ${JSON.stringify(name)} in cap is not a permission; use ${PERMISSIONS.join(", ")}`);
    }
  }
}

/** @param {number|string} ttl */
function seconds(ttl) {
  const [, count, unit] = /^(\d+(?:\.\d+)?)([smhd]?)$/.exec(String(ttl)) ?? [];
  const total = Math.ceil(Number(count) * Number(UNIT_SECONDS.get(unit)));
  if (!(total > 0 && total < 2 ** 31)) throw new TypeError(`createToken: ttl is ${ttl}, want seconds or a duration such as "15m"`);
  return total;
}

/** The first secret of a key file. A binary file is one secret. @param {string|Uint8Array} file */
function signingKey(file) {
  if (typeof file !== "string" && !ArrayBuffer.isView(file)) throw new TypeError("createToken: secret must be a string or the contents of the key file");
  const text = typeof file === "string" ? file : decodeText(file);
  const lines = (text ?? "").split(/\r\n?|\n/).map((line) => line.replace(/^[\s\u200b]+|[\s\u200b]+$/g, "")).filter(Boolean);
  const first = lines.length === 1 && /^#+[^#\s]/.test(lines[0]) ? lines[0] : lines.find((line) => !COMMENT_LINE.test(line)) ?? "";
  if (text?.includes("-----BEGIN")) throw new TypeError("createToken: secret is a PEM file, not an HS256 secret");
  if (first.includes("\0") || first.includes("\ufffd")) throw new TypeError("createToken: the key file is not UTF-8; read it without an encoding");
  const key = text === undefined ? /** @type {Uint8Array} */ (file) : Buffer.from(first);
  if (key.length < MIN_SECRET_BYTES) throw new TypeError(`createToken: secret has ${key.length} bytes, but needs at least ${MIN_SECRET_BYTES}; generate one with "pushctl keygen"`);
  return key;
}

/** The text of a file in UTF-8 or UTF-16, or undefined if it is binary. @param {Uint8Array} bytes */
function decodeText(bytes) {
  const wide = bytes.filter((byte) => !byte).length * 5 > bytes.length;
  const text = new TextDecoder(!wide ? "utf-8" : bytes[0] && bytes[0] !== 0xfe ? "utf-16le" : "utf-16be").decode(bytes);
  const garbled = text.split(/[\r\n]/).some((line) => line.includes("\0") || line.includes("\ufffd") && !COMMENT_LINE.test(line));
  // eslint-disable-next-line no-control-regex -- random bytes can look like a comment
  return garbled || text.includes("\ufffd") && /[\x01-\x08\x0e-\x1f]/.test(text) ? undefined : text;
}

/**
 * Invalidates the tokens issued so far for a user (sub), or one token (jti), and closes their connections.
 * Tokens created after it resolves are valid. The client needs admin on $revocations.
 * @param {Client} client @param {Revocation|Revocation[]} revocations at most 1000 @returns {Promise<void>}
 */
export async function revokeTokens(client, revocations) {
  const body = JSON.stringify(revocations, (name, value) => (name === "sub" && typeof value === "number" ? String(value) : value));
  await client.request("/v1/revocations", { method: "POST", headers: { "Content-Type": "application/json" }, body, tries: 8 });
}

/**
 * Verifies a webhook request according to Standard Webhooks. It throws a PushdError with the code bad_signature if no signature
 * matches or the timestamp is more than 300 seconds off, and a TypeError for an invalid secret or a parsed body.
 * @param {string} secret the webhook's secret (whsec_…) or public key (whpk_…)
 * @param {Headers|Record<string, string|string[]|undefined>} headers
 * @param {string|Uint8Array|ArrayBuffer} rawBody the request's body, byte for byte
 * @returns {{id: string, time: Date}} id is the same for every delivery of an event
 */
export function verifyWebhook(secret, headers, rawBody) {
  const matches = signatureCheck(secret);
  const body = rawBody instanceof ArrayBuffer ? new Uint8Array(rawBody) : rawBody;
  if (typeof body !== "string" && !ArrayBuffer.isView(body)) throw new TypeError("verifyWebhook: rawBody must be the request's text or bytes, not parsed JSON");
  const entries = Symbol.iterator in headers ? [.../** @type {Headers} */ (headers)] : Object.entries(headers);
  const [id, timestamp, signatures] = ["id", "timestamp", "signature"].map((name) => [entries.find(([key]) => key.toLowerCase() === "webhook-" + name)?.[1] ?? ""].flat().join(" "));
  const refusal = (/** @type {string} */ reason) => new PushdError("bad_signature", "verifyWebhook: " + reason, 401);
  if (!id || !/^\d+$/.test(timestamp)) throw refusal("webhook-id or webhook-timestamp is missing");
  if (Math.abs(Date.now() / 1000 - Number(timestamp)) > WEBHOOK_TOLERANCE_SECONDS) throw refusal(`the timestamp differs from the local clock by more than ${WEBHOOK_TOLERANCE_SECONDS} s`);
  const check = matches(Buffer.concat([Buffer.from(`${id}.${timestamp}.`), Buffer.from(body)]));
  const offered = signatures.split(" ", MAX_SIGNATURES).map((one) => one.split(","));
  if (!offered.some(([version, text = ""]) => BASE64.test(text) && check(version, Buffer.from(text, "base64")))) throw refusal("no signature matches this secret");
  return { id, time: new Date(Number(timestamp) * 1000) };
}

/** @param {string} secret @returns {(signed: Buffer) => (version: string, signature: Buffer) => boolean} */
function signatureCheck(secret) {
  const [, prefix, text] = /^(whpk_|whsec_|)(.*)$/s.exec(typeof secret === "string" ? secret.trim() : "") ?? [];
  const key = Buffer.from(text, "base64");
  if (!BASE64.test(text) || (prefix === "whpk_" ? key.length !== 32 : key.length < MIN_SECRET_BYTES)) {
    throw new TypeError("verifyWebhook: secret must be the webhook's secret (whsec_…) or public key (whpk_…)");
  }
  if (prefix === "whpk_") {
    const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x: key.toString("base64url") } });
    return (signed) => (version, signature) => version === "v1a" && verify(null, signed, publicKey, signature);
  }
  return (signed) => {
    const want = createHmac("sha256", key).update(signed).digest();
    return (version, signature) => version === "v1" && signature.length === want.length && timingSafeEqual(signature, want);
  };
}
