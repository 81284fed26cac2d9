// What the pages of webhooks and consumers share.
import { api, ask, button, count, duration, h, notify, table, when } from "./page.js";

/** @typedef {{events: number, oldest_ms: number}} Lag */

export const ROWS = 20; // of each list of events
const STARTS = [["earliest", "the oldest retained event"], ["@1h", "1 hour ago"], ["@24h", "24 hours ago"], ["@168h", "7 days ago"]];

/** Describes a backlog. @param {{lag: Lag}} subject */
export const waiting = ({ lag }) => (lag.events ? `${count(lag.events, "event")}, oldest ${duration(lag.oldest_ms)}` : "none");

/** The buttons that deliver events again. @param {(action: string, body?: unknown) => Promise<unknown>} post */
export const repeatButtons = (post) => [
  button("Redeliver…", async () => {
    const begun = await ask({ title: "Redeliver dead letters?", action: "Redeliver", run: () => post("dead-letters/redeliver"), text: "Each dead letter that has not been redelivered successfully gets a new series of attempts, even if the original event has expired." });
    if (begun) notify("Redelivery started.");
  }),
  button("Replay…", async () => {
    const begun = await ask({ title: "Replay events?", action: "Replay", run: (v) => post("replay", v), text: "All retained events from this point are delivered again. They keep their IDs, so the receiver can deduplicate them.", fields: [{ name: "after", label: "Since", options: STARTS, value: "@1h" }] });
    if (begun) notify("Replay started.");
  }),
];

/** @param {"webhook"|"consumer"} kind @param {string} path @param {Lag} lag @param {string} effect */
export const deleteButton = (kind, path, lag, effect) => button("Delete…", async () => {
  const text = `${effect} ${lag.events ? `${count(lag.events, "pending event")} will not be delivered.` : ""}`;
  if (await ask({ title: `Delete this ${kind}?`, danger: true, action: `Delete ${kind}`, run: () => api(path, { method: "DELETE" }), text })) location.hash = `#/${kind}s`;
}, { danger: true });

/**
 * One list of events. It fails alone, because it can need another permission or a finished upgrade.
 * @param {string} title @param {Promise<{events: any[], up_to_date?: boolean}>} request @param {string[]} heads @param {(event: any) => unknown[]} cells @param {unknown} action shown unless the list is known to be empty
 */
export async function section(title, request, heads, cells, action) {
  try {
    const { events, up_to_date: complete = events.length < ROWS } = await request;
    const partial = events.length ? `Only the oldest ${events.length} are shown.` : "Only the oldest were searched, so there may be more.";
    return h("section", {}, h("h2", {}, title), table(title, heads, events.map(cells)),
      !complete && h("p.quiet", {}, partial), (events.length > 0 || !complete) && action && h("p.actions", {}, action));
  } catch (err) {
    return h("section", {}, h("h2", {}, title), h("p.empty", {}, /** @type {Error} */ (err).message));
  }
}

/** @param {string} topic @param {number|string} offset */
export function eventLink(topic, offset, label = `${topic}\u00a0#${offset}`) {
  return h("a", { href: `#/topics/${encodeURIComponent(topic)}?event=${encodeURIComponent(offset)}` }, label);
}

/** Lists the oldest dead letters. @param {string} path of a webhook or consumer @param {AbortSignal} signal @param {unknown} [action] */
export function deadLetters(path, signal, action) {
  return section("Dead letters", api(`${path}/dead-letters?limit=${ROWS}`, { signal }), ["Event", "Dead-lettered", "Reason", "Error", "Redelivery"], deadLetter, action);
}

/**
 * The time links to the dead letter itself, which has the payload even after the original event has expired.
 * @param {{topic: string, offset: number, time: string, headers: Record<string, string>}} letter
 */
const deadLetter = ({ topic, offset, time, headers }) => [
  eventLink(headers["pushd-dead-topic"], headers["pushd-dead-offset"]), eventLink(topic, offset, when(time)),
  headers["pushd-dead-reason"], headers["pushd-dead-error"], headers["pushd-dead-redelivery"],
];
