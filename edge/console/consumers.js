// Consumers: the list, and one consumer.
import { api, badge, duration, facts, h, number, pager, put, repeat, table, topicLink, when } from "./page.js";
import { deleteButton, repeatButtons, waiting } from "./delivery.js";
import { rowLimit, scan } from "./scan.js";

/** @param {HTMLElement} main @param {{item: string, query: URLSearchParams, signal: AbortSignal}} page */
export function show(main, { item, query, signal }) {
  const box = h("div");
  put(main, h("h1", {}, item || "Consumers"), box);
  repeat(signal, 3000, box, () => (item ? showConsumer(box, item, signal) : listConsumers(box, query, signal)));
}

/** @param {import("./health.js").Consumer} c */
const state = (c) => [badge(c.state, c.state_reason ? "warn" : "good"), " ", c.state_reason];

/** @param {HTMLElement} box @param {URLSearchParams} query @param {AbortSignal} signal */
async function listConsumers(box, query, signal) {
  const { items, next } = await scan("consumers", new URLSearchParams({ after: query.get("after") ?? "" }), Boolean, rowLimit(query), signal);
  put(box, table("Consumers", ["Name", "State", "Topics", "Ordering", "Backlog", "Leased"], items.map((c) => [
    h("a", { href: "#/consumers/" + encodeURIComponent(c.name) }, c.name), state(c), c.topics.join(", "), c.ordering, waiting(c), number(c.leased),
  ]), ["No consumers. Create one with ", h("code", {}, "pushctl consumers add"), "."]), pager("#/consumers", query, next));
}

/** @param {HTMLElement} box @param {string} name @param {AbortSignal} signal */
async function showConsumer(box, name, signal) {
  const path = "/v1/consumers/" + encodeURIComponent(name), c = await api(path, { signal });
  put(box,
    facts([["State", state(c)], ["Topics", c.topics.join(", ")], ["Event types", c.types?.join(", ")], ["Ordering", c.ordering], ["Lease", duration(c.lease_ms)], ["Maximum attempts", number(c.max_attempts)],
      ["Created", when(c.created)], ["Backlog", waiting(c)], ["Leased", number(c.leased)], ["Dead letters", topicLink("$consumer.dead." + name)]]),
    h("p.actions", {}, repeatButtons((action, body) => api(`${path}/${action}`, { method: "POST", body })), deleteButton("consumer", path, c.lag, `The workers of ${name} stop receiving events.`)));
}
