import { Client } from "@pushd/client";
import { $, button, call, clock, h, notify, signIn } from "../shared/ui.js";

/** @typedef {{topic: string, offset: number, attempt: number, time: string, status: number | null, error?: string, response?: string}} Attempt */
/** @typedef {{id: string, url: string, state: string, state_reason?: string, attempts: Attempt[]}} Webhook */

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
function attemptRow(id, { topic, offset, attempt, time, status, error, response }) {
  const result = h("span", { className: status && status < 300 ? "badge good" : "badge bad" }, String(status ?? "none"));
  const resend = button("Resend", async () => {
    const sent = await api("POST", `/${id}/resend`, { topic, offset });
    notify(sent.delivered ? `Resent event ${offset}.` : `Resending failed: ${sent.error ?? sent.status}`);
  });
  const cells = [clock(time), `${topic} #${offset}`, String(attempt), result, response || error || "", resend];
  return h("tr", {}, ...cells.map((cell) => h("td", {}, cell)));
}

/** @param {Webhook} webhook */
function card({ id, url, state, state_reason = "", attempts }) {
  const replay = button("Replay 24 hours", async () => {
    await api("POST", `/${id}/replay`, { after: "@24h" });
    notify("Replay started.");
  });
  const remove = button("Delete", () => api("DELETE", `/${id}`).then(refresh));
  const failing = state === "active" && state_reason !== ""; // it stays active while deliveries are retried
  const badge = h("span", { className: failing ? "badge bad" : `badge ${state}` }, failing ? "failing" : state);
  const columns = ["Time", "Event", "Attempt", "Status", "Error", ""].map((name) => h("th", {}, name));
  return h("section", { className: "card", id },
    h("div", { className: "row" }, h("b", { className: "grow" }, url), badge, replay, remove),
    h("small", {}, state_reason),
    h("table", {}, h("tr", {}, ...columns), ...attempts.map((attempt) => attemptRow(id, attempt))));
}

async function refresh() {
  /** @type {{webhooks: Webhook[]}} */
  const { webhooks } = await api("GET", "?limit=100"); // an owner has at most 100
  await Promise.all(webhooks.map(async (webhook) => {
    webhook.attempts = await api("GET", `/${webhook.id}/attempts?limit=20`).then(
      (page) => page.attempts,
      (error) => (error.status === 404 ? [] : Promise.reject(error)), // deleted in the meantime
    );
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
$("order").onclick = () => call("/order");
$("form").onsubmit = async (event) => {
  event.preventDefault();
  const url = $("url").value;
  const { secret } = await api("POST", "", { url, topics, secret: url === demoURL ? demoSecret : undefined });
  notify(`Copy the signing secret, which is shown once: ${secret} `);
  await refresh();
};
poll();
