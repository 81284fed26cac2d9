// The policies page, and its dialogs. They send only what the user typed, and show the server's count of what that deletes.
import { api, ask, button, bytes, count, field, h, notify, number, put, repeat, table } from "./page.js";

/** @typedef {{pattern?: string, max_age?: string, max_events?: number, max_bytes?: number, presence?: string, when_full?: string}} Policy */
/** @typedef {"max_age"|"max_events"|"max_bytes"} Limit */
/**
 * @typedef {object} Preview
 * @property {number} events
 * @property {number} topics
 * @property {number} [unfinished]
 * @property {boolean} [estimated]
 * @property {string} [first_topic]
 * @property {{pattern?: string, events: number, topics: number}[]} [from]
 * @property {Policy} in_force
 * @property {{pattern: string, topics: string}[]} [overrides]
 */

/** @type {Limit[]} */
const LIMITS = ["max_age", "max_events", "max_bytes"];
const UNLIMITED_HOURS = 876000;
const SHOWN_POLICIES = 5; // in one warning
const TYPING_PAUSE_MS = 200;
const CONFIRM = { name: "confirm", label: "Type the pattern to confirm" };
const LABELS = { max_age: "Max age", max_events: "Max events", max_bytes: "Max size" };
const EXAMPLES = { max_age: "90m, 24h, 30d", max_events: "50000", max_bytes: "10MB, 1GiB" };

/** @param {string} pattern */
const pathOf = (pattern) => "/v1/policies/" + encodeURIComponent(pattern);
/** @param {object} changes @returns {Promise<Preview>} */
const preview = (changes) => api("/v1/policy-previews", { method: "POST", body: changes });

/** @param {HTMLElement} main @param {{signal: AbortSignal}} page */
export function show(main, { signal }) {
  const list = h("div"), unset = () => h("span.quiet", {}, "not set");
  /** @returns {Promise<void>} */
  const load = async () => {
    /** @type {{policies: Policy[]}} */
    const { policies } = await api("/v1/policies");
    put(list, table("Policies", ["Pattern", ...Object.values(LABELS), "Presence", "When full", ""], policies.map(({ pattern = "", ...policy }) => [
      h("code", {}, pattern), ...LIMITS.map((name) => policy[name] ? formatLimit(policy, name) : unset()),
      policy.presence || "on", policy.when_full || unset(),
      h("span.actions", {},
        button("Edit…", () => editPolicy(pattern).then(load), { "aria-label": `Edit ${pattern}…` }),
        button("Delete…", () => deletePolicy(pattern).then(load), { danger: true, "aria-label": `Delete ${pattern}…` })),
    ]), "No policies."));
  };
  put(main, h("h1", {}, "Policies"),
    h("p", {}, "A topic uses the first policy in this list that matches it. A limit that is not set comes from the next matching policy that sets it, if that is above the default. Default retention: 24h, 10,000 events, 64 MiB."),
    h("p.actions", {}, button("Add policy…", () => editPolicy("").then(load), { main: true })), list);
  repeat(signal, 5000, list, load);
}

/** @param {Policy} policy which sets the limit @param {Limit} name @returns {string} */
function formatLimit(policy, name) {
  const value = policy[name] ?? "";
  if (typeof value === "number") return value >= Number.MAX_SAFE_INTEGER ? "unlimited" : name === "max_bytes" ? bytes(value) : number(value);
  const hours = Number(/^(\d+)h(0m0s)?$/.exec(value)?.[1]);
  if (hours >= UNLIMITED_HOURS) return "unlimited";
  return hours > 24 && hours % 24 === 0 ? `${hours / 24}d` : value;
}

/** @param {Policy} policy with all its limits in force */
export function describeLimits(policy) {
  const [age, events, size] = LIMITS.map((name) => formatLimit(policy, name));
  return `${age === "unlimited" ? "unlimited age" : age}, ${events} ${events === "1" ? "event" : "events"}, ${size === "unlimited" ? "unlimited size" : size}`;
}

/** @param {string|undefined} pattern */
export const describeSource = (pattern) => (pattern ? `the policy for ${pattern}` : "the defaults");

/** @param {Preview} loss @returns {string} */
function describeLoss({ events, topics, unfinished, estimated, first_topic, from = [] }) {
  const sources = from.slice(0, SHOWN_POLICIES).map((s) => describeSource(s.pattern) + (from.length > 1 ? ` (${number(s.events)})` : ""));
  if (from.length > sources.length) sources.push("other policies");
  return `This permanently deletes ${estimated ? "about " : ""}${count(events, "event")} of ${count(topics, "topic")} (${topics > 1 ? "such as " : ""}${first_topic}), now kept by ${sources.join(", ")}.` +
    (unfinished ? ` A webhook or consumer has not finished ${number(unfinished)} of them.` : "");
}

/**
 * Previews a change. The warning is "" only if the server has counted that nothing is deleted.
 * @param {object} changes @returns {Promise<{warning: string, inForce?: Policy}>}
 */
async function effectOf(changes) {
  try {
    const loss = await preview(changes);
    return { warning: loss.events ? describeLoss(loss) : "", inForce: loss.in_force };
  } catch (/** @type {any} */ err) {
    if (err.status < 500 && err.code !== "upgrade_pending" && err.code !== "overloaded") throw err; // the change itself would get it
    return { warning: `This may delete events, which could not be counted: ${err.message}` };
  }
}

/** @param {Preview["overrides"]} overrides @returns {HTMLElement[]} */
function describeOverrides(overrides = []) {
  const narrower = overrides.filter((o) => o.topics === o.pattern).map((o) => o.pattern);
  const named = narrower.slice(0, SHOWN_POLICIES).join(", ") + (narrower.length > SHOWN_POLICIES ? ` and ${number(narrower.length - SHOWN_POLICIES)} more` : "");
  return [
    ...overrides.filter((o) => o.topics !== o.pattern).map((o) => h("p.finding.warn", {},
      `This policy does not apply to ${o.topics}, because the policy for ${o.pattern} takes precedence. To change those topics, add a policy for ${o.topics}.`)),
    ...(named ? [h("p", {}, `Narrower policies take precedence: ${named}.`)] : []),
  ];
}

/** Returns a listener for the pattern's field, which shows its overlaps in a box. @param {HTMLElement} box */
function overlapsIn(box) {
  let latest = "";
  return async (/** @type {{target: HTMLInputElement}} */ { target }) => {
    const pattern = (latest = target.value.trim());
    await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
    if (pattern !== latest) return;
    const found = await preview({ patch: [{ pattern }] }).catch(() => undefined); // Save reports the error
    if (pattern === latest) put(box, describeOverrides(found?.overrides));
  };
}

/** Opens the dialog that creates or changes a policy. @param {string} pattern "" asks for one */
export async function editPolicy(pattern) {
  const unchanged = pattern ? await preview({ patch: [{ pattern }] }) : undefined, current = unchanged?.in_force;
  const overlaps = h("div", { role: "status" }, describeOverrides(unchanged?.overrides)), loss = h("div");
  const saved = await ask({
    title: current ? `Policy for ${pattern}` : "Add policy", action: "Save",
    text: ["An empty field keeps the limit in force.", overlaps, loss],
    fields: [
      ...(current ? [] : [{ name: "pattern", label: "Topic or pattern", required: true, placeholder: "orders.**", oninput: overlapsIn(overlaps) }]),
      ...LIMITS.map((name) => ({ name, label: LABELS[name], hint: `${current ? `Currently ${formatLimit(current, name)}. ` : ""}Examples: ${EXAMPLES[name]}, unlimited, default` })),
      { name: "presence", label: "Presence", options: [["", current ? `unchanged (${current.presence})` : "unchanged"], "on", "off", "log"] },
      {
        name: "when_full", label: "When full", options: [["", current?.when_full ? `unchanged (${current.when_full})` : "unchanged"], "default", "drop", "reject"],
        hint: "By default, only a count or size limit below the default removes events that a webhook or consumer has not finished. With drop, any limit set here does. With reject, none does, and a consumer's topic refuses publishes.",
      },
    ],
    run: (/** @type {Record<string, string>} */ values) => savePolicy(pattern || values.pattern.trim(), values, loss),
  });
  if (saved) notify(saved);
}

/**
 * Saves the fields that are filled in, and returns a notice. If that deletes events, it first shows how many in box, and
 * fails until the user has confirmed this very change.
 * @param {string} pattern @param {Record<string, string>} values @param {HTMLElement} box
 */
async function savePolicy(pattern, values, box) {
  if (/^\.*$/.test(pattern)) throw new Error("Enter a topic or pattern, such as orders.**."); // URLs drop dot segments
  const typed = [...LIMITS, "presence", "when_full"].map((name) => [name, values[name].trim()]).filter(([, value]) => value);
  const body = { pattern, ...Object.fromEntries(typed) }, change = JSON.stringify(body);
  const { warning, inForce } = await effectOf({ patch: [body] });
  if (warning && (box.dataset.change !== change || values.confirm?.trim() !== pattern)) {
    box.dataset.change = change;
    box.replaceChildren(h("p.finding.warn", {}, warning), field(CONFIRM));
    box.querySelector("input")?.focus();
    throw new Error(`Nothing was saved. Type ${pattern} to confirm.`);
  }
  await api(pathOf(pattern), { method: "PATCH", body });
  return inForce ? `Saved ${pattern}: ${describeLimits(inForce)}.` : `Saved ${pattern}.`;
}

/** @param {string} pattern */
async function deletePolicy(pattern) {
  const changes = { delete: [pattern] }, { warning, inForce } = await effectOf(changes);
  const deleted = await ask({
    title: `Delete the policy for ${pattern}?`, danger: true, action: "Delete policy",
    text: [inForce ? `Its topics fall back to ${describeSource(inForce.pattern)}: ${describeLimits(inForce)}.` : "", warning || "No stored event is deleted."],
    fields: warning ? [CONFIRM] : [],
    run: async (/** @type {Record<string, string>} */ { confirm = pattern }) => {
      if (confirm.trim() !== pattern) throw new Error(`Type ${pattern} to confirm.`);
      if (!warning && (await effectOf(changes)).warning) throw new Error("This now deletes events. Cancel, and open the dialog again to see how many.");
      return api(pathOf(pattern), { method: "DELETE" });
    },
  });
  if (deleted) notify(`Deleted the policy for ${pattern}.`);
}
