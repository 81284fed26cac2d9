// A topic's pending scheduled events.
import { api, h, put, repeat, table, when } from "./page.js";
import { payloadText } from "./events.js";

/** @typedef {{schedule_key: string, due: string, type?: string, data?: any, data_base64?: string}} Pending */

const ROWS = 20;
const PREVIEW = 300; // characters

/** Stays empty without pending events, or without the permission to list them. @param {string} topic @param {AbortSignal} signal */
export function scheduledSection(topic, signal) {
  const section = h("section");
  repeat(signal, 3000, section, async () => {
    try {
      put(section, describe(await api(`/v1/scheduled?${new URLSearchParams({ topic, limit: String(ROWS) })}`, { signal })));
    } catch (/** @type {any} */ err) {
      if (![401, 403].includes(err.status)) throw err;
      put(section);
    }
  });
  return section;
}

/** @param {{scheduled: Pending[], next?: string}} page */
function describe({ scheduled, next }) {
  if (!scheduled.length) return [];
  const rows = scheduled.sort((a, b) => Date.parse(a.due) - Date.parse(b.due)).map((e) => [
    when(e.due), h("span.name", {}, e.schedule_key), e.type, h("code.response", {}, e.data_base64 ? "binary data" : payloadText(e.data).slice(0, PREVIEW)),
  ]);
  return [h("h2", {}, "Scheduled events"), table("Scheduled events", ["Due", "Key", "Type", "Payload"], rows),
    next && h("p.quiet", {}, `Only the first ${scheduled.length} by key are shown, so others may be due sooner.`)];
}
