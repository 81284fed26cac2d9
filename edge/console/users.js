// The Users page: the busiest clients, and what happened to one of them.
import { api, badge, button, facts, field, h, number, put, repeat, table, TRANSPORTS, when } from "./page.js";
import { connectionTable } from "./connections.js";
import { rejectionTable } from "./rejections.js";
import { revoke } from "./revocations.js";
import { rowLimit } from "./scan.js";

/** @typedef {{requests: number, published: number, sent: number}} Activity */
/**
 * @typedef {Activity & {sub?: string, key?: string, addr?: string, nodes: string[], transports: string[], connections: number, gaps: number,
 *   recent: Activity, last_seen: string, last_sent?: string, last_close?: {time: string, transport: string, reason: string}}} User
 */
/** @typedef {{users: User[], complete_since?: string, missing?: string[]}} UserList */

const REFRESH_MS = 3000;
const SORTS = [["requests", "Most requests"], ["published", "Most published"], ["sent", "Most sent"], ["last_seen", "Last seen"]];
const HARMLESS_CLOSES = ["client_closed", "ended", "shutting_down"];
/** @type {Record<string, string>} */
const TRANSPORT_NAMES = { ...TRANSPORTS, poll: "Short poll", http: "HTTP" };

/** @param {User} u */
const nameOf = (u) => u.sub ?? u.key ?? u.addr ?? "";

/** @param {User} u */
const kindOf = (u) => (u.sub ? "User" : u.key ? "API key" : "Address");

/** @param {string} transport */
const transportName = (transport) => TRANSPORT_NAMES[transport] ?? transport;

/** @param {HTMLElement} main @param {{item: string, query: URLSearchParams, signal: AbortSignal}} page */
export function show(main, { item, query, signal }) {
  const box = h("div");
  if (item) {
    put(main, h("h1", {}, h("span.name", {}, item)), box);
    repeat(signal, REFRESH_MS, box, () => showUser(box, item, query, signal));
    return;
  }
  const sort = query.get("sort") || "requests";
  const onsubmit = (/** @type {Event} */ e) => {
    e.preventDefault();
    const name = form.elements.sub.value;
    location.hash = name ? "#/users/" + encodeURIComponent(name) : "#/users?" + new URLSearchParams({ sort: form.elements.sort.value });
  };
  const form = h("form.bar", { role: "search", onsubmit },
    field({ name: "sub", label: "Exact name", type: "search", placeholder: "User, API key or address" }),
    field({ name: "sort", label: "Order", value: sort, options: SORTS }), h("button.main", {}, "Search"));
  put(main, h("h1", {}, "Users"), h("p", {}, "Requests, published events and sent events are those of about the last minute."), form, box);
  repeat(signal, REFRESH_MS, box, () => listUsers(box, new URLSearchParams({ sort, limit: String(rowLimit(query)) }), signal));
}

/** @param {HTMLElement} box @param {URLSearchParams} params @param {AbortSignal} signal */
async function listUsers(box, params, signal) {
  /** @type {UserList} */
  const list = await api(`/v1/users?${params}`, { signal });
  put(box, limitsOf(list), table("Users", ["Name", "Requests", "Published", "Sent", "Connections", "Transports", "Last seen", "Last close"], list.users.map((u) => [
    [h("a.name", { href: "#/users/" + encodeURIComponent(nameOf(u)) }, nameOf(u)), h("small.below", {}, kindOf(u))],
    number(u.recent.requests), number(u.recent.published), number(u.recent.sent), number(u.connections),
    u.transports.map(transportName).join(", "), when(u.last_seen), u.last_close && closeBadge(u.last_close.reason),
  ]), "No users."));
}

/** @param {HTMLElement} box @param {string} name @param {URLSearchParams} query @param {AbortSignal} signal */
async function showUser(box, name, query, signal) {
  const limit = rowLimit(query), params = new URLSearchParams({ sub: name, limit: String(limit) });
  const [list, open, refused] = await Promise.all([`users?${params}`, `connections?${params}`, "rejections"].map((path) => api("/v1/" + path, { signal })));
  /** @type {User[]} */
  const users = list.users;
  const rejections = refused.rejections.filter((/** @type {{sub?: string}} */ r) => r.sub === name).slice(0, limit);
  const reload = () => showUser(box, name, query, signal);
  const isAddress = users.length > 0 && users.every((u) => u.addr);
  put(box, users.length ? users.map(describe) : h("p.empty", {}, "No node has seen this user."), limitsOf(list),
    users.some((u) => u.sub) && h("p.actions", {}, button("Revoke tokens…", () => revoke(name).then(reload), { danger: true })),
    !isAddress && h("section", {}, h("h2", {}, "Connections"), connectionTable(open.connections, reload, "None.", { ofOneUser: true }),
      open.next && h("p.quiet", {}, `Showing ${number(open.connections.length)} of ${number(open.total)}.`)),
    !isAddress && h("section", {}, h("h2", {}, "Rejections"), rejectionTable(rejections, "None listed from the last hour.")));
}

/** @param {User} u */
function describe(u) {
  /** @param {keyof Activity} name */
  const figure = (name) => `${number(u[name])} (${number(u.recent[name])} in the last minute)`;
  const closed = u.last_close;
  return facts([
    ["Kind", kindOf(u)], ["Open connections", number(u.connections)], ["Transports", u.transports.map(transportName).join(", ")], ["Nodes", u.nodes.join(", ")],
    ["Requests", figure("requests")], ["Events published", figure("published")], ["Events sent", figure("sent")], ["Gaps sent", number(u.gaps)],
    ["Last seen", when(u.last_seen)], ["Last sent", when(u.last_sent) || "never"],
    ["Last close", closed ? [closeBadge(closed.reason), ` ${transportName(closed.transport)}, ${when(closed.time)}`] : "none"],
  ]);
}

/** @param {string} reason */
const closeBadge = (reason) => badge(reason, HARMLESS_CLOSES.includes(reason) ? "good" : "warn");

/** Says what a list cannot know. @param {UserList} list */
function limitsOf({ complete_since: since, missing }) {
  return h("p.quiet", {}, since ? `Activity before ${when(since)} may be missing.` : "", missing?.length ? ` Excludes ${missing.join(", ")}: down or not responding.` : "");
}
