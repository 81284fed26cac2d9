// UTF-8 and base64 without TextEncoder, TextDecoder, atob and btoa, which some versions of React Native lack.

const BASE64_DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const LONE_SURROGATES = /[\ud800-\udfff]/gu;

/** Replaces what UTF-8 cannot encode, as TextEncoder does. @param {string} text */
export function wellFormed(text) { return text.replace(LONE_SURROGATES, "\ufffd"); }

/** @param {string} text @returns {Uint8Array} */
export function utf8(text) {
  const binary = unescape(encodeURIComponent(wellFormed(text))); // a character per byte
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/** @param {any} data a string, an ArrayBuffer or a view of one @returns {string} */
export function toBase64(data, forURL = false) {
  const bytes = typeof data === "string" ? utf8(data) : new Uint8Array(data.buffer ?? data, data.byteOffset, data.byteLength);
  const digits = forURL ? BASE64_DIGITS.replace("+/", "-_") : BASE64_DIGITS;
  let text = "";
  for (let i = 0; i < bytes.length; i += 3) {
    const bits = bytes[i] << 16 | bytes[i + 1] << 8 | bytes[i + 2]; // a byte past the end counts as 0
    text += digits[bits >> 18] + digits[bits >> 12 & 63] + digits[bits >> 6 & 63] + digits[bits & 63];
  }
  const unpadded = text.slice(0, Math.ceil(bytes.length * 4 / 3));
  return forURL ? unpadded : unpadded.padEnd(text.length, "=");
}

/** @param {string} text as a node encodes it @returns {Uint8Array} */
export function fromBase64(text) {
  const length = text.includes("=") ? text.indexOf("=") : text.length;
  const bytes = new Uint8Array(Math.floor(length * 3 / 4));
  for (let i = 0, at = 0, bits = 0; i < length; i++) {
    bits = bits << 6 | BASE64_DIGITS.indexOf(text[i]);
    if (i % 4) bytes[at++] = bits >> 6 - 2 * (i % 4); // each digit but a group's first completes a byte
  }
  return bytes;
}
