// The argument check of every entry point. Each declares a signature, and uses only the values that the signature returns.
//
// undefined and null select the default. A value that would be misread is a TypeError, and so is an option that is unsafe
// to ignore. What cannot make the result wrong, such as an unrelated option, gets one warning.

import { kindOf, toJSON, warnOnce } from "./input.js";

/**
 * Converts one argument or option, or throws. at names it, as in "publish: topic", and given has the call's arguments by
 * name. Only a required kind is called for undefined and null.
 * @typedef {((value: any, at: string, given: Record<string, unknown>) => any) & {required?: boolean, critical?: boolean}} Kind
 */

/**
 * @typedef {object} NameRules
 * @property {Record<string, string>} [aliases] other names of options
 * @property {[RegExp, string, string?][]} [refused] names whose request would go unmet, each with what to do instead. They are matched
 *   in lower case and without separators. The third item is an option that meets the request if it is given too
 * @property {boolean} [strict] every unknown name is a TypeError
 * @property {(given: Record<string, unknown>) => string} [cause] returns what to add to the message about an unknown name
 */

const UNIT_MS = new Map([["", 1], ["ms", 1], ["s", 1000], ["m", 60000], ["h", 3600000]]);

/**
 * Declares an entry point. The result takes a call's arguments, and returns them converted.
 * @param {string} name @param {Record<string, Kind>} parameters in order @returns {(args: ArrayLike<unknown>) => any[]}
 */
export function signature(name, parameters) {
  const names = Object.keys(parameters);
  return (args) => {
    // Array methods and event listeners pass further arguments, but neither functions nor plain objects.
    for (const surplus of Array.from(args).slice(names.length)) {
      const problem = `${name}: ${describe(surplus)} follows the last argument; call ${name}(${names.join(", ")})`;
      if (typeof surplus === "function") throw new TypeError(problem);
      if (surplus?.constructor === Object) warnOnce(problem);
    }
    const given = Object.fromEntries(names.map((parameter, i) => [parameter, args[i]]));
    return names.map((parameter, i) => convert(parameters[parameter], args[i], `${name}: ${parameter}`, given));
  };
}

/**
 * The kind of an options object. The result is a copy without the options that select their default. It keeps unknown
 * properties, which callbacks may use through this.
 * @param {Record<string, Kind>} kinds @param {NameRules} [rules] @returns {Kind}
 */
export function record(kinds, { aliases = {}, refused = [], strict, cause } = {}) {
  const names = Object.keys(kinds), spellings = new Map([...names.map((name) => [name, name]), ...Object.entries(aliases)].map(([spelling, name]) => [fold(spelling), name]));
  const object = kind(`an object with options, such as { ${names[0]}: … }`, (value) => (/^(Object|Module)$/.test(kindOf(value)) ? value : undefined));
  return required((value, at, given) => {
    const isOptions = at.endsWith(" options"); // they may be written as urgent && { … }
    const source = object(isOptions ? value || {} : value ?? {}, at, given), result = { ...source }, prefix = isOptions ? at.slice(0, -"options".length) : at + ".";
    const complain = (/** @type {string} */ problem, fatal = strict) => {
      if (fatal) throw new TypeError(problem);
      warnOnce(problem);
    };
    for (const [key, option] of Object.entries(source)) {
      if (names.includes(key) || option === undefined || option === given[key]) continue; // it may repeat another argument
      const name = spellings.get(fold(key));
      const advice = option && refused.find(([pattern, , metBy]) => pattern.test(fold(key)) && !(metBy && source[metBy]))?.[1];
      if (!name) {
        complain(`${at.split(":")[0]}: unknown option ${JSON.stringify(key)}; ${advice || "the options are " + names.join(", ")}${cause?.(given) ?? ""}`, strict || !!advice);
        continue;
      }
      delete result[key];
      if (!Object.hasOwn(aliases, key)) complain(`${prefix}${key} is spelled ${name}`);
      result[name] ??= source[name] ?? (Object.hasOwn(aliases, key) || kinds[name].critical ? option : convert(lenient(kinds[name]), option, prefix + key, given));
      if (source[name] != null && option !== null && option !== source[name]) complain(`${prefix}${key} is another name for ${name}; pass only ${name}`);
    }
    for (const name of names) {
      result[name] = convert(kinds[name], name in result ? result[name] : source[name], prefix + name, given);
      if (result[name] === undefined) delete result[name];
    }
    return result;
  });
}

/** The options that another entry point declares. @param {object} options @param {Record<string, Kind>} kinds @returns {object} */
export function pick(options, kinds) { return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(kinds, name))); }

/** @param {string} want for the error @param {Kind} read returns undefined for an invalid value @returns {Kind} */
export function kind(want, read) {
  return (value, at, given) => {
    const result = read(value, at, given);
    if (result === undefined) throw new TypeError(`${at} must be ${want}, but is ${describe(value)}`);
    return result;
  };
}

/** A kind without a default. @param {Kind} read @returns {Kind} */
export function required(read) { return Object.assign(read.bind(undefined), { required: true }); }

/** A kind whose invalid value is a TypeError even under a misspelled name. @param {Kind} read @returns {Kind} */
export function critical(read) { return Object.assign(read.bind(undefined), { critical: true }); }

/** A kind whose default is the unsafe choice, so that null does not select it. @param {Kind} read */
export function notNull(read) { return required((value, at, given) => (value === undefined ? value : read(value, at, given))); }

/** A kind that the result does not depend on: an invalid value gets a warning. @param {Kind} read @param {unknown} [fallback] @returns {Kind} */
export function lenient(read, fallback) {
  return (value, at, given) => {
    try {
      return read(value, at, given);
    } catch (/** @type {any} */ err) {
      warnOnce(err.message);
      return fallback;
    }
  };
}

/** A kind for which false, as in enabled && callback, selects the default too. @param {Kind} read @returns {Kind} */
export function unlessFalse(read) { return (value, at, given) => (value ? read(value, at, given) : undefined); }

/** One value, an array or a Set, as an array. @param {Kind} item @returns {Kind} */
export function listOf(item) { return (value, at, given) => (value instanceof Set ? [...value] : [value].flat()).map((one) => item(one, at, given)); }

/** A number or its text. @param {string} want @param {(n: number) => boolean} [valid] */
export function numeric(want, valid = (n) => !Number.isNaN(n)) {
  return kind(want, (value) => (/^(number|string|bigint)$/.test(typeof value) && value !== "" && valid(Number(value)) ? Number(value) : undefined));
}

/** Milliseconds, or a duration such as "30s". @param {number} least */
export function milliseconds(least) {
  return kind(`at least ${least} milliseconds, or a duration such as "30s"`, (value) => {
    const [, count, unit] = typeof value === "string" && /^\s*([\d.]+)([a-z]*)\s*$/.exec(value) || [];
    const ms = typeof value === "number" ? value : Number(count) * Number(UNIT_MS.get(unit));
    return ms >= least ? ms : undefined;
  });
}

/** An object with a method. @param {string} method @param {string} want */
export function having(method, want) { return kind(want, (value) => (typeof value?.[method] === "function" ? value : undefined)); }

export const ANY = required((value) => value);
export const STRING = kind("a string", (value) => (typeof value === "string" ? value : undefined));
export const FUNCTION = kind("a function", (value) => (typeof value === "function" ? value : undefined));
export const CALLBACK = unlessFalse(FUNCTION);
export const SIGNAL = unlessFalse(having("addEventListener", "an AbortSignal"));

/** What has a text of its own, as a database's id class does. It is returned unchanged. */
export const TEXT = kind("a string or a number", (value) => {
  if (typeof value === "string" || typeof value === "bigint" || Number.isFinite(value)) return value;
  return value && typeof value === "object" && value.toString && !/\[object |^Invalid Date$/.test(String(value)) ? value : undefined;
});

/** Other objects and strings count as true, with a warning. */
export const FLAG = lenient(kind("true or false", (value) => (!value || /^(false|0)$/.test(String(value)) ? false : /^(true|1)$/.test(String(value)) || undefined)), true);

/** @type {Kind} */
export const JSON_VALUE = (value, at) => (toJSON(value, at), value);

/** @param {Kind} read @param {unknown} value @param {string} at @param {Record<string, unknown>} given */
function convert(read, value, at, given) { return value == null && !read.required ? undefined : read(value, at, given); }

/** @param {string} name */
function fold(name) { return name.toLowerCase().replace(/[_-]/g, ""); }

/** It never quotes a string, which may be a secret. @param {unknown} value */
function describe(value) {
  if (value == null || typeof value === "number" || typeof value === "boolean") return String(value);
  if (value instanceof Date && Number.isNaN(+value)) return "an invalid Date";
  return typeof value === "string" ? `${value ? "a" : "an empty"} string` : kindOf(value).replace(/^[AEIO]?/, (vowel) => (vowel ? "an " : "a ") + vowel);
}
