import { Client } from "@pushd/client";
import { $, button, call, clock, h, notify, signIn } from "../shared/ui.js";

/** @typedef {{event_id: string, topic: string, offset: number, attempt: number, time: string, status: number | null, error?: string, response?: string, duration_ms: number, next_attempt: string | null}} Attempt */
/** @typedef {{id: string, url: string, state: string, state_reason?: string, last_error: string, stats: {delivered: number, failed: number}, attempts: Attempt[], incomplete?: boolean}} Webhook */

const refreshMs = 2000;
const demoURL = `${location.origin}/demo-endpoint`;

await signIn();
const { customer, topics, failing, demoSecret } = await call("/account");
const client = new Client({ url: await call("/nodes"), getToken: () => call("/token") });
let shown = "";

/**
 * Calls pushd with the customer's token. Retries are safe: the key deduplicates a registration,
 * and a repeated delivery keeps its webhook-id.
 * @param {string} method @param {string} path @param {object} [body]
 */
async function api(method, path, body) {
  const headers = body && { "Content-Type": "application/json", "Idempotency-Key": crypto.randomUUID() };
  const response = await client.request(`/v1/webhooks${path}`, { method, headers, body: JSON.stringify(body), tries: 8 }, 20000);
  return response.status === 204 ? null : response.json();
}

/** @param {string} id @param {Attempt} attempt */
function attemptRow(id, { event_id, topic, offset, attempt, time, status, error, response, duration_ms, next_attempt }) {
  const result = h("span", { className: status && status < 300 ? "badge good" : "badge bad" }, String(status ?? "none"));
  const resend = button("Resend", async () => {
    const sent = await api("POST", `/${id}/resend`, { topic, offset });
    notify(sent.delivered ? `Resent event ${offset}.` : `Resending failed: ${sent.error ?? sent.status}`);
  });
  const cells = [clock(time), h("div", {}, `${topic} #${offset}`, h("br", {}), h("small", {}, event_id)), String(attempt), `${duration_ms} ms`, next_attempt ? clock(next_attempt) : "", result, response || error || "", resend];
  return h("tr", {}, ...cells.map((cell) => h("td", {}, cell)));
}

/** @param {Webhook} webhook */
function card({ id, url, state, state_reason = "", last_error, stats, attempts, incomplete }) {
  const replay = button("Replay 24 hours", async () => {
    await api("POST", `/${id}/replay`, { after: "@24h" });
    notify("Replay started.");
  });
  const remove = button("Delete", () => api("DELETE", `/${id}`).then(refresh));
  const failing = state === "active" && state_reason !== ""; // it stays active while deliveries are retried
  const badge = h("span", { className: failing ? "badge bad" : `badge ${state}` }, failing ? "failing" : state);
  const columns = ["Time", "Event", "Attempt", "Duration", "Next try", "Status", "Error", ""].map((name) => h("th", {}, name));
  const notes = [state_reason, state === "verifying" ? last_error : "", `Delivered: ${stats.delivered}. Failed attempts: ${stats.failed}.`, incomplete ? "Some attempts may be missing." : ""];
  return h("section", { className: "card", id },
    h("div", { className: "row" }, h("b", { className: "grow" }, url), badge, replay, remove),
    ...notes.filter(Boolean).map((note) => h("div", {}, h("small", {}, note))),
    h("div", { className: "attempts" }, h("table", {}, h("tr", {}, ...columns), ...attempts.map((attempt) => attemptRow(id, attempt)))));
}

async function refresh() {
  /** @type {{webhooks: Webhook[]}} */
  const { webhooks } = await api("GET", "?limit=100"); // an owner has at most 100
  const query = new URLSearchParams({ limit: "20", event_id: $("event").value.trim() }); // an empty id selects all
  await Promise.all(webhooks.map(async (webhook) => {
    const page = await api("GET", `/${webhook.id}/attempts?${query}`).catch(
      (error) => (error.status === 404 ? { attempts: [] } : Promise.reject(error)), // deleted in the meantime
    );
    Object.assign(webhook, page);
  }));
  const latest = JSON.stringify(webhooks);
  if (latest !== shown) $("webhooks").replaceChildren(...webhooks.map(card)); // otherwise keep the focus and selection
  shown = latest;
}

function poll() {
  refresh().finally(() => setTimeout(poll, refreshMs));
}

$("me").textContent = `Signed in as ${customer} (demo login)`;
$("url").value = demoURL;
$("outage").checked = failing;
$("outage").onchange = () => call("/outage", { failing: $("outage").checked });
$("event").onchange = refresh;
$("order").onclick = () => call("/order");
$("form").onsubmit = async (event) => {
  event.preventDefault();
  const url = $("url").value;
  const { secret } = await api("POST", "", { url, topics, secret: url === demoURL ? demoSecret : undefined });
  notify(`Copy the signing secret, which is shown once: ${secret} `);
  await refresh();
};
poll();
