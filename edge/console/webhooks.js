// Webhooks: the list, and one webhook with its attempts.
import { api, ask, badge, button, count, facts, field, h, notify, number, pager, put, repeat, table, topicLink, when } from "./page.js";
import { attemptsSection, report } from "./attempts.js";
import { deadLetters, deleteButton, repeatButtons, waiting } from "./delivery.js";
import { isFailing, webhookFinding } from "./health.js";
import { menu, openMenu } from "./menu.js";
import { rowLimit, scan } from "./scan.js";

const LEVELS = { active: "good", verifying: "warn", paused: "off", disabled: "bad" };
const FORMATS = [["standard", "Standard Webhooks"], ["cloudevents", "CloudEvents"], ["envelope", "pushd envelope"], ["pusher", "Pusher"]];

export function show(main, { item, query, signal }) {
  return item ? showWebhook(main, item, query, signal) : listWebhooks(main, query, signal);
}

function listWebhooks(main, query, signal) {
  const list = h("div");
  const text = query.get("q") ?? "", only = query.get("show") ?? "";
  const filters = new URLSearchParams(["owner", "topic", "after"].map((name) => [name, query.get(name)?.trim()]).filter(([, value]) => value)); // the API rejects empty values
  const matches = (w) => [w.id, w.url, w.description, w.owner, w.format, ...w.topics].join("\n").toLowerCase().includes(text.trim().toLowerCase()) && (!only || webhookFinding(w, Date.now()));
  const form = h("form.bar.fill", { role: "search", onsubmit: (e) => { e.preventDefault(); location.hash = "#/webhooks?" + new URLSearchParams(new FormData(form)); } },
    field({ name: "q", label: "Filter", type: "search", value: text, placeholder: "URL, description or ID" }),
    field({ name: "owner", label: "Owner", value: filters.get("owner") ?? "", placeholder: "acme" }),
    field({ name: "topic", label: "Receives topic", value: filters.get("topic") ?? "", placeholder: "orders.eu" }),
    field({ name: "show", label: "Show", value: only, options: [["", "All webhooks"], ["unhealthy", "Unhealthy only"]] }), h("button", {}, "Search"), button("Add webhook…", add, { main: true }));
  put(main, h("h1", {}, "Webhooks"), form, list);
  repeat(signal, 5000, list, async () => {
    const { items: webhooks, next } = await scan("webhooks", filters, matches, rowLimit(query), signal);
    put(list, table("Webhooks", ["URL", "State", "Topics", "Owner", "Format", "Backlog", "Last error"], webhooks.map((w) => [
      h("a", { href: "#/webhooks/" + w.id }, w.url), state(w), w.topics.join(", "), w.owner, w.format, waiting(w), lastError(w),
    ]), next ? "No matches yet. The search continues on the next page." : text || only || filters.size ? "No matching webhooks." : "No webhooks."), pager("#/webhooks", query, next));
  });
}

const state = (w) => (isFailing(w) ? badge("failing", "bad") : badge(w.state, LEVELS[w.state]));
const lastError = (w) => w.last_error.replace(/^(\S+Z) (.*)$/s, (_, time, text) => `${when(time)} ${text}`);

/** Asks for what a webhook is to do, and sends that to the API; w is the webhook as it is. */
function specify(title, action, path, method, w = {}) {
  const words = (text) => text.split(/[\s,]+/).filter(Boolean);
  // Only an admin may set the owner, so it is sent only if it changes.
  const bodyOf = (v) => ({ ...v, topics: words(v.topics), types: words(v.types), owner: v.owner === (w.owner ?? "") ? undefined : v.owner.trim() });
  return ask({ title, action, run: (v) => api(path, { method, body: bodyOf(v) }), fields: [
    { name: "url", label: "URL", type: "url", required: true, value: w.url, placeholder: "https://example.com/hook" },
    { name: "topics", label: "Topics", required: true, value: w.topics?.join(" "), placeholder: "orders.** chat.lobby", hint: "Space-separated. * matches one segment, and a final ** matches one or more." },
    { name: "types", label: "Event types (optional)", value: w.types?.join(" "), placeholder: "created paid", hint: "Leave empty to deliver all types." },
    { name: "ordering", label: "Ordering", value: w.ordering, options: [["parallel", "Parallel"], ["ordered", "Ordered per topic"]] },
    { name: "format", label: "Format", value: w.format, options: FORMATS },
    { name: "owner", label: "Owner (optional)", value: w.owner, hint: "The user (sub) who can manage it with the own permission." },
    { name: "description", label: "Description (optional)", value: w.description },
  ] });
}

async function add() {
  const made = await specify("Add webhook", "Create", "/v1/webhooks", "POST");
  if (!made) return;
  location.hash = "#/webhooks/" + made.id;
  if (made.format !== "pusher") await showSecret(made.secret); // that format is signed with the app's secret
}

const showSecret = (secret) => ask({ title: "Signing secret", cancel: "", action: "Done",
  text: [h("p", {}, "Your endpoint verifies signatures with this secret. Store it now: it is shown only once."), h("pre", { tabindex: "0" }, secret)] });

/** @param {HTMLElement} main @param {string} id @param {URLSearchParams} query @param {AbortSignal} signal */
function showWebhook(main, id, query, signal) {
  const title = h("h1", {}, "Webhook"), top = h("div"), dead = h("div"), path = "/v1/webhooks/" + encodeURIComponent(id);
  put(main, title, top, attemptsSection(id, query, signal), dead);
  const load = async () => {
    const w = await api(path, { signal });
    title.textContent = w.url;
    if (!openMenu()) put(top, describe(w), actions(w, path, load));
  };
  repeat(signal, 3000, top, load);
  repeat(signal, 3000, dead, async () => put(dead, await deadLetters(path, signal)));
}

function describe(w) {
  return facts([["State", [state(w), " ", w.state_reason.replace("paused; ", "")]], ["ID", w.id], ["Topics", w.topics.join(", ")], ["Event types", w.types?.join(", ")], ["Description", w.description], ["Owner", w.owner], ["Format", w.format],
    ["Backlog", waiting(w)], ["Totals", `${number(w.stats.delivered)} delivered, ${count(w.stats.failed, "failed attempt")}, ${number(w.stats.dead)} dead-lettered${w.incomplete ? ", not counting a node that did not respond" : ""}`], ["Dead letters", topicLink("$webhook.dead." + w.id)], ["Last error", lastError(w)]]);
}

/** The action that the state calls for and the test are buttons, and the others a menu. @param {any} w @param {string} path @param {() => Promise<void>} load */
function actions(w, path, load) {
  const post = async (action, body) => { const r = await api(`${path}/${action}`, { method: "POST", body }); await load(); return r; };
  const stuck = isFailing(w) || w.state === "verifying";
  const pause = button("Pause", () => post("pause"));
  const retry = button("Retry now", async () => {
    await post("resume");
    notify("Retry started.");
  }, { main: stuck });
  const [first, ...others] = w.state === "paused" || w.state === "disabled" ? [button("Resume", () => post("resume"), { main: true })] : stuck ? [retry, pause] : [pause, retry];
  return h("div.actions", {}, first, button("Send test event", async () => report(await post("test"))), menu("More", [
    others,
    button("Edit…", async () => {
      if (await specify("Edit webhook", "Save", path, "PATCH", w)) await load();
    }),
    repeatButtons(post),
    w.format !== "pusher" && button("Rotate secret…", async () => {
      const changed = await ask({ title: "Rotate secret?", action: "Rotate", run: () => post("rotate-secret"), text: "Requests are signed with both secrets for 24 hours. Update your endpoint within that time." });
      if (changed) await showSecret(changed.secret);
    }),
    deleteButton("webhook", path, w.lag, `Delivery to ${w.url} stops, and its attempts are erased.`),
  ]));
}
