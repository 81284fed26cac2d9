// A webhook's attempts: the search, the list, and one attempt in a dialog.
import { api, ask, badge, button, duration, facts, field, h, notify, number, put, repeat, table, when } from "./page.js";
import { eventLink } from "./delivery.js";

/**
 * @typedef {{event_id: string, topic: string, offset: number, url: string, attempt: number, time: string, status: number|null,
 *   error: string, response?: string, duration_ms: number, next_attempt: string|null}} Attempt
 * @typedef {{delivered: boolean, status: number|null, error: string, duration_ms: number, warning?: string}} Outcome
 */

const ROWS = 50;
const FILTERS = ["event_id", "topic", "failed"];

/** The search is part of the address, so that a result can be linked. @param {string} id @param {URLSearchParams} query @param {AbortSignal} signal */
export function attemptsSection(id, query, signal) {
  const path = "/v1/webhooks/" + encodeURIComponent(id), list = h("div"), filters = filtersOf(query);
  const load = async () => {
    /** @type {{attempts: Attempt[], incomplete?: boolean, complete_since?: string}} */
    const { attempts, incomplete, complete_since } = await api(`${path}/attempts?${new URLSearchParams([...filters, ["limit", String(ROWS)]])}`, { signal });
    const none = filters.size ? "No matching attempts. An event that still waits has none yet." : incomplete ? "No attempts found." : "No attempts yet.";
    put(list, incomplete && h("p.finding.warn", {}, missing(complete_since)),
      table("Attempts", ["Status", "Event", "Attempt", "Time", "Event ID", "Response", ""], attempts.map((a) => [
        status(a), event(a), number(a.attempt), when(a.time), h("code.name", {}, a.event_id),
        !succeeded(a) && h("code.response", {}, a.response || a.error), button("Details…", () => showAttempt(a, path, load)),
      ]), none),
      attempts.length === ROWS && h("p.quiet", {}, `Only the newest ${ROWS} are shown. Search for older ones.`));
  };
  repeat(signal, 3000, list, load);
  return h("section", {}, h("h2", {}, "Latest attempts"), searchForm(id, filters), list);
}

/** Says which attempts an incomplete list may lack. @param {string|undefined} completeSince @returns {string} */
function missing(completeSince) {
  if (!completeSince) return "Attempts may be missing: a node did not respond.";
  const roundedUp = Math.ceil(Date.parse(completeSince) / 1000) * 1000;
  return `Attempts before ${when(roundedUp)} may be missing.`;
}

/** @param {URLSearchParams|FormData} values */
function filtersOf(values) {
  return new URLSearchParams(FILTERS.map((name) => [name, String(values.get(name) ?? "").trim()]).filter(([, value]) => value));
}

/** @param {string} id @param {URLSearchParams} filters */
function searchForm(id, filters) {
  /** @param {Event} e */
  const onsubmit = (e) => {
    e.preventDefault();
    location.hash = `#/webhooks/${encodeURIComponent(id)}?${filtersOf(new FormData(form))}`;
  };
  const form = /** @type {HTMLFormElement} */ (h("form.bar", { role: "search", onsubmit },
    field({ name: "event_id", label: "Event ID", type: "search", value: filters.get("event_id") ?? "" }),
    field({ name: "topic", label: "Topic", type: "search", value: filters.get("topic") ?? "", placeholder: "orders.*" }),
    h("button", {}, "Search"),
    h("label.check", {}, h("input", { type: "checkbox", name: "failed", value: "1", checked: filters.has("failed"), onchange: () => form.requestSubmit() }), "Failed only")));
  return form;
}

/** @param {Attempt} a */
const succeeded = (a) => Math.floor((a.status ?? 0) / 100) === 2;

/** @param {Attempt} a */
const status = (a) => badge(a.status ? String(a.status) : "no response", succeeded(a) ? "good" : "bad");

/** @param {Attempt} a */
const event = (a) => (a.offset ? eventLink(a.topic, a.offset) : a.topic);

/** @param {Attempt} a @param {string} path of the webhook @param {() => Promise<void>} reload */
async function showAttempt(a, path, reload) {
  const text = [
    facts([["Status", status(a)], ["Duration", duration(a.duration_ms)], ["Time", when(a.time)], ["Next try", succeeded(a) ? "" : a.next_attempt ? `${when(a.next_attempt)} at the earliest` : "none"],
      ["Event ID", a.event_id], ["URL", a.url], ["Error", a.error]]),
    a.response ? [h("h3", {}, "Start of the response"), h("pre", { tabindex: "0" }, a.response)] : succeeded(a) ? h("p.quiet", {}, "Only the responses of failures are kept.") : [],
  ].flat();
  const run = () => api(path + "/resend", { method: "POST", body: { topic: a.topic, offset: a.offset } });
  const outcome = await ask({ title: `Attempt ${a.attempt} for ${a.topic} #${a.offset}`, text, cancel: "Close", action: "Resend", run });
  if (!outcome) return;
  report(outcome);
  await reload();
}

/** Says how a test or a resend went. @param {Outcome} r */
export function report(r) {
  const result = r.status ? `The endpoint returned ${r.status}` : "The endpoint did not respond";
  if (!r.delivered) notify(`${result}. ${r.error}`, true);
  else notify(`${result} after ${duration(r.duration_ms)}${r.warning ? `, but ${r.warning}` : ""}.`, Boolean(r.warning));
}
