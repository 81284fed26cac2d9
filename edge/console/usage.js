// Topics added up by prefix. A row leads to the next level, or to its topic.
import { button, bytes, count, failure, field, h, number, put, table, topicLink } from "./page.js";
import { rowLimit, scan } from "./scan.js";

/** @typedef {{name: string, topics: number, events: number, bytes: number}} Usage */
/** @typedef {"bytes"|"events"|"topics"} Order */

/** @type {[Order, string][]} */
const ORDERS = [["bytes", "Largest size"], ["events", "Most events"], ["topics", "Most topics"]];

/**
 * Shows the largest rows below a prefix. It reads them only on request, because the nodes visit each of their topics.
 * @param {HTMLElement} main @param {URLSearchParams} query @param {AbortSignal} signal
 */
export function showUsage(main, query, signal) {
  const prefix = query.get("prefix") ?? "", list = h("div");
  let order = ORDERS.find(([name]) => name === query.get("sort"))?.[0] ?? "bytes";
  /** @type {{items: Usage[], next?: string}|undefined} */
  let found;
  const render = () => found && put(list, ...describe(found, prefix, order, rowLimit(query)));
  const load = async () => {
    found = undefined;
    put(list, h("p.quiet", { role: "status" }, "Adding up the topics…"));
    try {
      found = await scan("usage", new URLSearchParams({ prefix }), () => true, Infinity, signal);
      render();
    } catch (err) {
      if (!signal.aborted) put(list, failure(err));
    }
  };
  const sort = () => {
    order = form.elements.sort.value;
    history.replaceState(null, "", addressOf(prefix, order));
    render();
  };
  const search = (/** @type {Event} */ e) => {
    e.preventDefault();
    location.hash = addressOf(form.elements.prefix.value.trim(), order);
  };
  const refresh = button("Refresh", load);
  const form = h("form.bar", { role: "search", onsubmit: search },
    field({ name: "prefix", label: "Prefix", value: prefix, type: "search", placeholder: "tenants." }),
    field({ name: "sort", label: "Sort by", value: order, options: ORDERS, onchange: sort }),
    h("button", {}, "Search"), refresh, h("a.button", { href: "#/topics?" + new URLSearchParams({ prefix }) }, "List topics"));
  put(main, h("h1", {}, "Usage by prefix"), form, list);
  refresh.click(); // which disables it until the rows are there
}

/** @param {string} prefix @param {Order} sort */
const addressOf = (prefix, sort) => "#/topics?" + new URLSearchParams({ view: "usage", prefix, sort });

/** @param {{items: Usage[], next?: string}} found @param {string} prefix @param {Order} order @param {number} limit */
function describe({ items, next }, prefix, order, limit) {
  const total = (/** @type {Order} */ name) => items.reduce((sum, row) => sum + row[name], 0);
  const link = (/** @type {string} */ name) => (name.endsWith(".**") ? h("a", { href: addressOf(name.slice(0, -2), order) }, name) : topicLink(name));
  const rows = items.toSorted((a, b) => b[order] - a[order]).slice(0, limit);
  const totals = `${count(total("topics"), "topic")} with ${count(total("events"), "event")} and ${bytes(total("bytes"))} per replica.`;
  return [
    items.length > 0 && h("p.quiet", {}, next ? `The first ${count(items.length, "row")} have ${totals} More follow: enter a longer prefix, or use pushctl usage.` : totals,
      items.length > limit && ` Showing the top ${limit} of ${count(items.length, "row")}.`),
    table("Usage", ["Name", "Topics", "Events", "Size"], rows.map((row) => [link(row.name), number(row.topics), number(row.events), bytes(row.bytes)]),
      prefix ? "No topic has this prefix." : "No topics. The first publish creates a topic."),
  ];
}
