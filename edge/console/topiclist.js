// The list of topics, with prefix search and sorting.
import { badge, bytes, client, failure, field, h, number, pager, put, repeat, table, topicLink, when } from "./page.js";
import { rowLimit, scan, withActive } from "./scan.js";

/** @typedef {{topic: string, epoch: number, last_offset: number, events: number, bytes: number, readers: number, has_members?: boolean}} Topic */

const DEBOUNCE_MS = 150;
const TOPICS_PER_READ = 20; // keeps the URL within a proxy's limit
const ORDERS = [["", "Name"], ["events", "Most events"], ["bytes", "Largest size"], ["readers", "Most subscribers"]];

/** @param {HTMLElement} main @param {URLSearchParams} query @param {AbortSignal} signal */
export function listTopics(main, query, signal) {
  const list = h("div");
  let debounce = 0, times = new Map();
  signal.addEventListener("abort", () => clearTimeout(debounce));
  const search = () => {
    query = new URLSearchParams(query);
    for (const name of ["prefix", "sort"]) query.set(name, form.elements[name].value.trim());
    query.delete("after");
    history.replaceState(null, "", "#/topics?" + query);
    load().catch((err) => { if (!signal.aborted) put(list, failure(err)); });
  };
  const form = h("form.bar", { role: "search", onsubmit: (/** @type {Event} */ e) => e.preventDefault(), oninput: () => { clearTimeout(debounce); debounce = setTimeout(search, DEBOUNCE_MS); } },
    field({ name: "prefix", label: "Prefix ($ for system)", value: query.get("prefix") ?? "", type: "search", placeholder: "orders." }),
    field({ name: "sort", label: "Sort by", value: query.get("sort") ?? "", options: ORDERS }),
    h("a.button", { href: "#/topics?view=usage" }, "Usage by prefix"),
    h("a.button", { href: "#/topics/**" }, "Tail all topics"));
  const load = async () => {
    const asked = query, prefix = query.get("prefix"), sort = query.get("sort"), limit = rowLimit(query);
    const { items, next } = await scan("topics", withActive(query), (t) => prefix || !t.topic.startsWith("$"), sort ? Infinity : limit, signal);
    const topics = sort ? items.sort((a, b) => b[sort] - a[sort]).slice(0, limit) : items;
    const render = () => asked === query && put(list,
      sort && items.length > limit && h("p.quiet", {}, `Top ${limit} of ${next ? "the first " : ""}${number(items.length)} topics. Enter a prefix to narrow the list.`),
      table("Topics", ["Topic", "Events", "Size", "Subscribers", "Last offset", "Last event"],
        topics.map((t) => [[topicLink(t.topic), " ", t.ended && badge("ended", "off"), " ", t.has_members && badge("has members", "good")], number(t.events), bytes(t.bytes), number(t.readers), number(t.last_offset), when(times.get(versionOf(t))) || "–"]),
        prefix ? ["No topic has this prefix. Open ", topicLink(prefix), " to publish to it."] : "No topics. The first publish creates a topic."),
      !sort && pager("#/topics", query, next));
    if (!times.size) render();
    times = await lastEventTimes(topics, times, signal);
    render();
  };
  put(main, h("h1", {}, "Topics"), form, list);
  repeat(signal, 5000, list, load);
}

/** @param {Topic} t */
const versionOf = (t) => `${t.topic} ${t.epoch} ${t.last_offset}`;

/**
 * Returns the time of each topic's last event by its version. The list API has no times, so this reads that event of each changed topic.
 * @param {Topic[]} topics @param {Map<string, string|undefined>} known @param {AbortSignal} signal
 */
async function lastEventTimes(topics, known, signal) {
  const times = new Map(topics.map(versionOf).map((version) => [version, known.get(version)]));
  const changed = topics.filter((t) => t.events && !known.get(versionOf(t)));
  while (changed.length && !signal.aborted) {
    const batch = changed.splice(0, TOPICS_PER_READ);
    try {
      const { events } = await client.history(batch.map((t) => t.topic), { after: "-1", signal });
      for (const t of batch) times.set(versionOf(t), events.findLast((e) => e.topic === t.topic)?.time);
    } catch {
      // The list is useful without times, and listing topics does not require the hist permission.
    }
  }
  return times;
}
