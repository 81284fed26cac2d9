// Filters paginated API lists by criteria that the API does not offer.
import { api } from "./page.js";

const MAX_REQUESTS = 10; // per scan
/** @type {Record<"topics"|"usage"|"connections"|"webhooks"|"consumers", {key: string, pageSize: number, timeoutMs?: number}>} */
const LISTS = {
  topics: { key: "topic", pageSize: 1000 },
  usage: { key: "name", pageSize: 1000, timeoutMs: 55000 }, // the node gives up after 50 s
  connections: { key: "id", pageSize: 1000 },
  webhooks: { key: "id", pageSize: 100 }, // the node queries its peers for each one
  consumers: { key: "name", pageSize: 100 },
};

/**
 * Collects up to `limit` matching items. `next` continues the scan, and is absent at the end of the list.
 * The other fields are those of the last response.
 * @param {keyof typeof LISTS} list @param {URLSearchParams} query @param {(item: any) => unknown} matches @param {number} limit @param {AbortSignal} signal
 * @returns {Promise<{items: any[], next?: string, total?: number, missing?: string[]}>}
 */
export async function scan(list, query, matches, limit, signal) {
  const { key, pageSize, timeoutMs } = LISTS[list], params = new URLSearchParams(query), items = [];
  for (let requests = 1; ; requests++) {
    params.set("limit", String(requests === 1 ? Math.min(2 * limit, pageSize) : pageSize));
    const page = await api(`/v1/${list}?${params}`, { signal, timeoutMs });
    items.push(...page[list].filter(matches));
    if (items.length > limit) return { ...page, items: items.slice(0, limit), next: items[limit - 1][key] };
    if (!page.next || requests === MAX_REQUESTS) return { ...page, items };
    params.set("after", page.next);
  }
}

/** The number of rows per page, from the address. @param {URLSearchParams} query */
export const rowLimit = (query) => Math.min(Math.max(parseInt(query.get("limit") ?? "") || 50, 1), 1000);

/** Makes a list of topics include those that have only subscribers or members. @param {URLSearchParams} query */
export const withActive = (query) => new URLSearchParams([...query, ["active", "1"]]);
