// Policy precedence and inheritance. It mirrors the Go package protocol/retention; a test compares the two.

/** @typedef {{pattern?: string, max_age?: string, max_events?: number, max_bytes?: number, presence?: string, when_full?: string}} Policy */
/** @typedef {"max_age"|"max_events"|"max_bytes"} Limit */

/** @type {Limit[]} */
export const LIMITS = ["max_age", "max_events", "max_bytes"];
export const DEFAULTS = { max_age: "24h", max_events: 10000, max_bytes: 64 << 20, presence: "on", when_full: "drop" };
export const UNLIMITED = { max_age: 876000 * 3600000, max_events: Number.MAX_SAFE_INTEGER, max_bytes: Number.MAX_SAFE_INTEGER };

/** @type {Record<string, number>} */
const UNIT_MS = { h: 3600000, m: 60000, s: 1000, ms: 1, us: 1e-3, "\u00b5s": 1e-3, "\u03bcs": 1e-3, ns: 1e-6 };

/** @param {Policy} policy @returns {Record<Limit, string|number>} */
export function defaultsOf({ pattern }) {
  return /^\$(consumer|webhook)\.dead\./.test(pattern ?? "") ? { max_age: "336h", max_events: UNLIMITED.max_events, max_bytes: 1 << 30 } : DEFAULTS;
}

/** Returns a limit in force, in milliseconds, events or bytes. @param {Policy} policy @param {Limit} name @param {Record<Limit, string|number>} defaults */
export function limitOf(policy, name, defaults = DEFAULTS) {
  const value = policy[name] || defaults[name];
  const amount = typeof value === "number" ? value : [...value.matchAll(/([\d.]+)([^\d.]+)/g)].reduce((ms, [, n, unit]) => ms + Number(n) * UNIT_MS[unit], 0);
  return Math.min(amount, UNLIMITED[name]);
}

/** Returns a policy for pattern that lowers no limit of any topic. @param {Policy[]} policies in the API's order @param {string} pattern @returns {Policy} */
export function inherit(policies, pattern) {
  const overridden = governing(policies, pattern), inherited = { ...overridden.at(-1), pattern };
  for (const policy of overridden) {
    for (const name of LIMITS) if (limitOf(policy, name) > limitOf(inherited, name)) Object.assign(inherited, { [name]: policy[name] });
    if (policy.when_full === "reject") inherited.when_full = "reject";
  }
  return inherited;
}

/**
 * Lists the limits that deleting a pattern's policy can lower, each with the strictest policy that takes over.
 * @param {Policy[]} policies in the API's order @param {string} pattern
 */
export function loweredByDeleting(policies, pattern) {
  const from = inherit(policies, pattern), successors = governing(policies.filter((p) => p.pattern !== pattern), pattern);
  return LIMITS.flatMap((name) => {
    let to = from;
    for (const policy of successors) if (limitOf(policy, name) < limitOf(to, name)) to = policy;
    return to === from ? [] : [{ name, from, to }];
  });
}

/** Reports whether deleting a pattern's policy lets another one drop unfinished events. @param {Policy[]} policies @param {string} pattern */
export function endsRejecting(policies, pattern) {
  const drops = (/** @type {Policy} */ p) => p.when_full !== "reject" && Boolean(p.max_events || p.max_bytes);
  return inherit(policies, pattern).when_full === "reject" && governing(policies.filter((p) => p.pattern !== pattern), pattern).some(drops);
}

/**
 * Lists the policies that take precedence on some topics of a pattern without lying inside it, each with the pattern of those topics.
 * @param {Policy[]} policies in the API's order @param {string} pattern
 */
export function overrides(policies, pattern) {
  const earlier = policies.map((p) => p.pattern ?? "").filter((other) => precedes(other, pattern));
  return earlier.flatMap((other, i) => {
    if (relate(other, pattern) === "disjoint") return [];
    const topics = intersect(other, pattern);
    return topics === other || earlier.slice(0, i).some((third) => relate(third, topics) === "covers") ? [] : [{ pattern: other, topics }];
  });
}

/** Returns the pattern of the topics that two overlapping patterns share. @param {string} a @param {string} b */
function intersect(a, b) {
  const left = a.split("."), right = b.split("."), common = [];
  for (const [i, segment] of left.entries()) {
    if (segment === "**" || right[i] === "**") return [...common, ...(segment === "**" ? right : left).slice(i)].join(".");
    common.push(segment === "*" ? right[i] : segment);
  }
  return common.join(".");
}

/** The policies in force for the topics that pattern would govern. The last covers them all. @param {Policy[]} policies @param {string} pattern @returns {Policy[]} */
function governing(policies, pattern) {
  const found = [];
  for (const policy of policies) {
    const other = policy.pattern ?? "";
    if (precedes(other, pattern)) continue;
    const relation = relate(other, pattern);
    if (relation !== "disjoint") found.push(policy);
    if (relation === "covers") return found;
  }
  return [...found, {}];
}

/** @param {string} a @param {string} b */
const precedes = (a, b) => rank(a) > rank(b) || (rank(a) === rank(b) && a < b);

/** @param {string} pattern */
function rank(pattern) {
  return pattern.split(".").reduce((n, segment) => n + (segment === "**" ? 0 : segment === "*" ? 1 : 1000), pattern.includes("*") ? 0 : 1 << 24);
}

/** Reports whether a matches all, some or none of b's topics. @param {string} a @param {string} b */
function relate(a, b) {
  if (a.startsWith("$") !== b.startsWith("$")) return "disjoint";
  const left = a.split("."), right = b.split(".");
  let covers = true;
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    if (i === left.length || i === right.length) return "disjoint";
    if (left[i] === "**") break;
    if (right[i] === "**") return "overlaps";
    if (left[i] === "*" || left[i] === right[i]) continue;
    if (right[i] !== "*") return "disjoint";
    covers = false;
  }
  return covers ? "covers" : "overlaps";
}
