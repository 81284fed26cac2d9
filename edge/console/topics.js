// Topics: the list, their usage, and one topic with its events.
import { api, ask, badge, button, bytes, count, facts, h, notify, number, put, repeat } from "./page.js";
import { publish } from "./live.js";
import { describeLimits, describeSource, editPolicy } from "./policies.js";
import { scheduledSection } from "./scheduled.js";
import { tailSection } from "./tailview.js";
import { listTopics } from "./topiclist.js";
import { showUsage } from "./usage.js";

export function show(main, { item, query, signal }) {
  if (item) return showTopic(main, item, query, signal);
  return query.get("view") === "usage" ? showUsage(main, query, signal) : listTopics(main, query, signal);
}

/** Shows a topic, or what can be done with a pattern such as orders.*. */
function showTopic(main, topic, query, signal) {
  const tail = tailSection(topic, parseInt(query.get("event")) || 0, signal);
  if (topic.includes("*")) return put(main, h("h1", {}, topic), tail);
  const top = h("div"), publisher = h("div");
  const load = async () => {
    try {
      const info = await api("/v1/topics/" + encodeURIComponent(topic), { signal });
      publisher.hidden = Boolean(info.ended);
      put(top, ...describe(topic, info, load));
    } catch (err) {
      if (err.code !== "no_such_topic" && err.status !== 403) throw err;
      publisher.hidden = false;
      put(top, h("p.quiet", {}, err.status === 403 ? "Topic details require the admin permission on $topics." : "No stored events."), ...describe(topic));
    }
  };
  put(publisher, !topic.startsWith("$") && publish(topic, load));
  put(main, h("h1", {}, topic), top, publisher, !topic.startsWith("$") && scheduledSection(topic, signal), tail);
  repeat(signal, 3000, top, load);
}

function describe(topic, info, load) {
  const links = h("span.actions.compact", {},
    h("a.button", { href: "#/presence/" + encodeURIComponent(topic) }, "Members"),
    h("a.button", { href: "#/connections?topic=" + encodeURIComponent(topic) }, "Subscribers"),
    info && button("Edit retention…", () => editPolicy(topic).then(load)),
    info && !topic.startsWith("$") && button("Delete…", () => remove(topic, info), { danger: true }));
  if (!info) return [links];
  return [facts([["Events", number(info.events)], ["Size", bytes(info.bytes)], ["Subscribers", number(info.readers)],
    ["Partition", `${info.partition} (${info.leader || "no leader"})`], ["Retention", `${describeLimits(info.policy)}, by ${describeSource(info.policy.pattern)}`],
    ["State", info.ended ? [badge("ended", "off"), " Publishes are rejected."] : ""]]), links];
}

async function remove(topic, info) {
  const deleted = await ask({ title: `Delete ${topic}?`, danger: true, action: "Delete topic", run: () => api("/v1/topics/" + encodeURIComponent(topic), { method: "DELETE" }),
    text: `${count(info.events, "event")} will be deleted permanently. Subscribers with unread events receive a gap. The next publish recreates the topic at offset 1.` });
  if (!deleted) return;
  notify(`Deleted ${topic}.`);
  location.hash = "#/topics";
}
