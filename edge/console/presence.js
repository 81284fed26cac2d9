// Presence: who is in a topic.
import { client, count, field, h, number, pager, put, repeat, table, topicLink, when, withToken } from "./page.js";
import { rowLimit, scan, withActive } from "./scan.js";

const json = (value) => (value === undefined ? "" : h("code", {}, JSON.stringify(value)));

export function show(main, { item, query, signal }) {
  const list = h("div"), page = "#/presence/" + encodeURIComponent(item);
  const form = h("form.bar", { role: "search", onsubmit: (e) => { e.preventDefault(); location.hash = "#/presence/" + encodeURIComponent(form.elements.topic.value.trim()); } },
    field({ name: "topic", label: "Topic", value: item, required: true, placeholder: "chat.lobby" }), h("button.main", {}, "Show members"));
  put(main, h("h1", {}, "Presence"), form, list);
  if (!item) return listTopics(list, query, signal);
  repeat(signal, 2000, list, async () => {
    const { count: n, members, next } = await withToken(() => client.presence(item, { after: query.get("after") ?? "", limit: query.get("limit") ?? 100, signal }));
    put(list, h("p", {}, `${count(n, "member")} in `, topicLink(item)), table("Members", ["Member", "Info", "Status", "Connections", "Since", "Nodes"],
      (members ?? []).map((m) => [m.id, json(m.info), json(m.status), String(m.connections), when(m.since), (m.nodes ?? []).join(", ")]), "No members."),
    pager(page, query, next));
  });
}

/** Lists the topics that have members. @param {HTMLElement} list @param {URLSearchParams} query @param {AbortSignal} signal */
function listTopics(list, query, signal) {
  const explanation = () => h("p.quiet", {}, "A client is a member of a topic while it is subscribed with presence enabled.");
  repeat(signal, 5000, list, async () => {
    try {
      const { items, next } = await scan("topics", withActive(query), (t) => t.has_members, rowLimit(query), signal);
      put(list, explanation(), table("Topics with members", ["Topic", "Subscribers"], items.map((t) => [h("a", { href: "#/presence/" + encodeURIComponent(t.topic) }, t.topic), number(t.readers)]),
        next ? "No members yet. The search continues on the next page." : "No topic has members."), pager("#/presence", query, next));
    } catch (err) {
      if (err.status !== 403) throw err;
      put(list, explanation(), h("p.quiet", {}, "Listing the topics with members requires the admin permission on $topics."));
    }
  });
}
