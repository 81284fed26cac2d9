// The policies page, and the dialogs that change a policy without lowering a limit that the user did not name.
import { api, ask, button, bytes, h, notify, number, put, repeat, table } from "./page.js";
import { DEFAULTS, LIMITS, UNLIMITED, defaultsOf, endsRejecting, inherit, limitOf, loweredByDeleting, overrides } from "./retention.js";

/** @import { Limit, Policy } from "./retention.js" */

const DAY_MS = 86400000;
const LABELS = { max_age: "Max age", max_events: "Max events", max_bytes: "Max size" };
const EXAMPLES = { max_age: "90m, 24h, 30d", max_events: "50000", max_bytes: "10MB, 1GiB" };

/** @param {string} pattern */
const pathOf = (pattern) => "/v1/policies/" + encodeURIComponent(pattern);
/** @returns {Promise<Policy[]>} */
const listPolicies = async () => (await api("/v1/policies")).policies;

/** @param {HTMLElement} main @param {{signal: AbortSignal}} page */
export function show(main, { signal }) {
  const list = h("div");
  /** @returns {Promise<void>} */
  const load = async () => put(list, table("Policies", ["Pattern", ...Object.values(LABELS), "Presence", "When full", ""], (await listPolicies()).map(({ pattern = "", ...policy }) => [
    h("code", {}, pattern), ...LIMITS.map((name) => h(policy[name] ? "span" : "span.quiet", {}, formatLimit({ ...policy, pattern }, name), !policy[name] && " (default)")),
    policy.presence || DEFAULTS.presence, policy.when_full || DEFAULTS.when_full,
    h("span.actions", {},
      button("Edit…", () => editPolicy(pattern).then(load), { "aria-label": `Edit ${pattern}…` }),
      button("Delete…", () => deletePolicy(pattern).then(load), { danger: true, "aria-label": `Delete ${pattern}…` })),
  ]), "No policies."));
  put(main, h("h1", {}, "Policies"), h("p", {}, `A topic uses the first policy in this list that matches it. Default retention: ${describeLimits({})}.`),
    h("p.actions", {}, button("Add policy…", () => editPolicy("").then(load), { main: true })), list);
  repeat(signal, 5000, list, load);
}

/** @param {Policy} policy @param {Limit} name @returns {string} */
function formatLimit(policy, name) {
  const amount = limitOf(policy, name, defaultsOf(policy));
  if (amount === UNLIMITED[name]) return "unlimited";
  if (name !== "max_age") return name === "max_bytes" ? bytes(amount) : number(amount);
  return amount > DAY_MS && amount % DAY_MS === 0 ? `${amount / DAY_MS}d` : policy.max_age || DEFAULTS.max_age;
}

/** @param {Policy} policy */
export function describeLimits(policy) {
  const [age, events, size] = LIMITS.map((name) => formatLimit(policy, name));
  return `${age === "unlimited" ? "unlimited age" : age}, ${events} ${events === "1" ? "event" : "events"}, ${size === "unlimited" ? "unlimited size" : size}`;
}

/** Opens the dialog that creates or changes a policy. @param {string} pattern "" asks for one */
export async function editPolicy(pattern) {
  const policies = await listPolicies(), current = pattern ? inherit(policies, pattern) : undefined;
  const warnings = h("div", { role: "status" });
  const warn = (/** @type {string} */ entered) => put(warnings, overrides(policies, entered).map((o) => h("p.finding.warn", {},
    `This policy does not apply to ${o.topics}, because the policy for ${o.pattern} takes precedence. To change those topics, add a policy for ${o.topics}.`)));
  const onPattern = (/** @type {{target: HTMLInputElement}} */ { target }) => warn(target.value.trim());
  if (pattern) warn(pattern);
  const saved = await ask({
    title: current ? `Policy for ${pattern}` : "Add policy", action: "Save",
    text: ["An empty field keeps the limit in force. Lowering a limit permanently deletes the events beyond it.", warnings],
    fields: [
      ...(current ? [] : [{ name: "pattern", label: "Topic or pattern", required: true, placeholder: "orders.**", oninput: onPattern }]),
      ...LIMITS.map((name) => ({ name, label: LABELS[name], hint: `${current ? `Currently ${formatLimit(current, name)}. ` : ""}Examples: ${EXAMPLES[name]}, unlimited, default` })),
      { name: "presence", label: "Presence", options: [["", current ? `unchanged (${current.presence || DEFAULTS.presence})` : "unchanged"], "on", "off", "log"] },
      {
        name: "when_full", label: "When full", options: [["", current ? `unchanged (${current.when_full || DEFAULTS.when_full})` : "unchanged"], "drop", "reject"],
        hint: "When a topic reaches a count or size limit set here, drop removes events that a webhook or consumer has not finished. Reject keeps them, and a consumer's topic then refuses publishes. Topics without a webhook or consumer always drop their oldest events.",
      },
    ],
    run: (/** @type {Record<string, string>} */ values) => savePolicy(pattern || values.pattern.trim(), values),
  });
  if (saved) notify(`Saved ${saved.pattern}: ${describeLimits(saved)}.`);
}

/** PUT replaces a whole policy, so the other fields come from the policies in force when the user saves. @param {string} pattern @param {Record<string, string>} values */
async function savePolicy(pattern, values) {
  if (/^\.*$/.test(pattern)) throw new Error("Enter a topic or pattern, such as orders.**."); // URLs drop dot segments
  /** @type {Record<string, string|number|undefined>} */
  const body = inherit(await listPolicies(), pattern);
  const replacesDefault = ["max_events", "max_bytes"].some((name) => !body[name] && /[1-9]/.test(values[name]));
  if (replacesDefault && !values.when_full && body.when_full !== "reject" && await mayHaveHolders()) {
    throw new Error("Choose a mode under When full. Unlike the default limits, drop removes events that a webhook or consumer has not finished.");
  }
  for (const name of [...LIMITS, "presence", "when_full"]) {
    const kept = body[name];
    body[name] = values[name].trim() || (typeof kept === "number" ? Math.min(kept, Number.MAX_SAFE_INTEGER) : kept);
  }
  return api(pathOf(pattern), { method: "PUT", body });
}

/** Reports whether the cluster has a webhook or consumer, or the user may not list them. @returns {Promise<boolean>} */
async function mayHaveHolders() {
  try {
    return (await api("/v1/consumers?limit=1")).consumers.length > 0 || (await api("/v1/webhooks?limit=1")).webhooks.length > 0;
  } catch {
    return true;
  }
}

/** @param {string} pattern */
async function deletePolicy(pattern) {
  const effect = async () => {
    const policies = await listPolicies();
    const limits = loweredByDeleting(policies, pattern)
      .map(({ name, from, to }) => `${LABELS[name]} drops from ${formatLimit(from, name)} to ${formatLimit(to, name)} (${to.pattern ?? "default"}).`);
    return endsRejecting(policies, pattern) ? [...limits, "The next policy drops unfinished events instead of refusing publishes."] : limits;
  };
  const lowered = await effect();
  const deleted = await ask({
    title: `Delete the policy for ${pattern}?`, danger: true, action: "Delete policy",
    text: ["Its topics fall back to the next matching policy or the defaults.", ...lowered, lowered.length ? "Events beyond these limits are deleted permanently." : "No limit is lowered."],
    fields: lowered.length ? [{ name: "confirm", label: "Type the pattern to confirm" }] : [],
    run: async (/** @type {Record<string, string>} */ { confirm = pattern }) => {
      if (confirm.trim() !== pattern) throw new Error(`Type ${pattern} to confirm.`);
      if (String(await effect()) !== String(lowered)) throw new Error("The policies changed while this dialog was open. Cancel and review them.");
      return api(pathOf(pattern), { method: "DELETE" });
    },
  });
  if (deleted) notify(`Deleted the policy for ${pattern}.`);
}
