// JSON whose integers keep their digits.

const LONG_NUMBER = /(?:^|[\s:,[])-?\d{16}/; // a number holds every shorter integer
const ESCAPE_QUOTE_OR_LONG_NUMBER = /\\.|"|-?\d[\d.eE+-]{15,}/g; // a pattern for whole strings could overflow the stack

/**
 * Like JSON.parse, but an integer whose digits a number would change becomes a string. A BigInt would make JSON.stringify throw.
 * @param {string} text @returns {any}
 */
export function parseExactly(text) {
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  let inString = false;
  return JSON.parse(text.replace(ESCAPE_QUOTE_OR_LONG_NUMBER, (token) => {
    if (token === '"') inString = !inString;
    return !inString && /^-?[1-9]\d*$/.test(token) && String(Number(token)) !== token ? `"${token}"` : token;
  }));
}
