// Connections: the clients of all nodes.
import { api, ask, button, bytes, count, field, h, notify, pager, put, repeat, table, TRANSPORTS, when } from "./page.js";
import { rowLimit, scan } from "./scan.js";

export function show(main, { query, signal }) {
  const list = h("div"), value = (name) => query.get(name) ?? "";
  const form = h("form.bar", { role: "search", onsubmit: (e) => { e.preventDefault(); location.hash = "#/connections?" + new URLSearchParams(new FormData(form)); } },
    field({ name: "topic", label: "Topic", value: value("topic"), placeholder: "orders.**" }),
    field({ name: "sub", label: "User", value: value("sub"), placeholder: "The token's sub claim" }),
    field({ name: "node", label: "Node", value: value("node"), placeholder: "n1" }),
    field({ name: "transport", label: "Transport", value: value("transport"), options: [["", "All subscribers"], ...Object.entries(TRANSPORTS), ["all", "All connections"]] }), h("button.main", {}, "Search"));
  put(main, h("h1", {}, "Connections"), form, list);
  const load = async () => {
    const transport = value("transport");
    const matches = (c) => (transport ? transport === "all" || c.transport === transport : c.transport !== "http");
    const { items: connections, total, next, missing } = await scan("connections", query, matches, rowLimit(query), signal);
    put(list, h("p.quiet", {}, `Showing ${connections.length} of ${count(total, "connection")}` + (missing ? `. Excludes ${missing.join(", ")}: no response.` : "")),
      connectionTable(connections, load, next ? "No matches yet. The search continues on the next page." : "No matching connections."), pager("#/connections", query, next));
  };
  repeat(signal, 3000, list, load);
}

/**
 * @param {any[]} connections @param {() => Promise<void>} load follows a disconnect @param {string} empty
 * @param {{ofOneUser?: boolean}} [options] ofOneUser leaves out the column User @returns {HTMLElement}
 */
export function connectionTable(connections, load, empty, { ofOneUser = false } = {}) {
  const userColumn = (/** @type {string} */ cell) => (ofOneUser ? [] : [cell]);
  return table("Connections", ["Address", ...userColumn("User"), "Transport", "Topics", "Filters", "Node", "Since", "Buffered", ""], connections.map((c) => [
    c.addr || "local", ...userColumn(c.sub), TRANSPORTS[c.transport] ?? c.transport, c.topics.join(", ") + (c.topic_count > c.topics.length ? ` and ${c.topic_count - c.topics.length} more` : ""),
    c.filters?.length ? h("span.name", {}, c.filters.join(", ")) : c.filters ? "" : "unknown",
    c.node, when(c.since), c.pending_bytes ? bytes(c.pending_bytes) : "", button("Disconnect…", () => disconnect(c, load), { "aria-label": `Disconnect ${c.sub || c.addr}…` }),
  ]), empty);
}

async function disconnect(c, load) {
  const run = () => api("/v1/connections/" + encodeURIComponent(c.id), { method: "DELETE" });
  if (!(await ask({ title: `Disconnect ${c.sub || c.addr}?`, danger: true, action: "Disconnect", run, text: "Most clients reconnect within seconds and resume from their cursor. To keep the client out, revoke its token on the Revocations page." }))) return;
  notify(`Disconnected ${c.sub || c.addr}.`);
  await load();
}
