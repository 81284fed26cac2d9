// The Rejections page: requests that the nodes refused, and why.
import { api, badge, count, field, h, number, put, repeat, table, TRANSPORTS, when } from "./page.js";
import { rowLimit } from "./scan.js";

/** @typedef {{time: string, node: string, code: string, detail: string, operation: string, transport: string, topic?: string, sub?: string, source?: string, count: number}} Rejection */

const MISSING_PERMISSION = /^the permission (\w+) for /;

/** @param {HTMLElement} main @param {{query: URLSearchParams, signal: AbortSignal}} page */
export function show(main, { query, signal }) {
  const list = h("div"), limit = rowLimit(query);
  /** @type {{rejections: Rejection[], missing?: string[]}} */
  let latest = { rejections: [] };
  const render = () => {
    const text = filter.querySelector("input").value.trim().toLowerCase();
    const matching = latest.rejections.filter((r) => [r.topic, r.sub, r.source, r.code, r.detail, r.operation, r.node].join("\n").toLowerCase().includes(text));
    put(list, latest.missing?.length && h("p.quiet", {}, `Excludes ${latest.missing.join(", ")}: no response.`),
      matching.length > limit && h("p.quiet", {}, `Newest ${limit} of ${count(matching.length, "rejection")}. Enter a filter to narrow the list.`),
      rejectionTable(matching.slice(0, limit), text ? "No matching rejections." : "No recent rejections."));
  };
  const filter = field({ name: "q", label: "Filter", type: "search", value: query.get("q") ?? "", placeholder: "Topic, user, source or cause", oninput: render });
  put(main, h("h1", {}, "Rejections"), h("p", {}, "Connects, subscribes, publishes, pulls and inbound webhooks that a node refused in the last hour, newest first. Identical rejections share a row."),
    h("div.bar", { role: "search" }, filter), list);
  repeat(signal, 1000, list, async () => {
    latest = await api("/v1/rejections", { signal });
    render();
  });
}

/** @param {Rejection[]} rejections @param {string} empty */
export function rejectionTable(rejections, empty) {
  return table("Rejections", ["Request", "Time", "Topic", "User", "Source", "Missing permission", "Cause", "Count", "Node"], rejections.map(cells), empty);
}

/** @param {Rejection} r */
function cells(r) {
  const permission = MISSING_PERMISSION.exec(r.detail)?.[1];
  return [
    [r.operation, h("small.below", {}, r.transport === "http" ? "HTTP" : TRANSPORTS[r.transport] ?? r.transport)], when(r.time), r.topic && h("span.name", {}, r.topic), r.sub && h("span.name", {}, r.sub),
    r.source && h("span.name", {}, r.source),
    permission && badge(permission, "warn"), [badge(r.code, "bad"), " ", h("span.name", {}, r.detail)], number(r.count), r.node,
  ];
}
