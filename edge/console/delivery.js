// What the pages of webhooks and consumers share.
import { api, ask, button, count, duration, notify } from "./page.js";

/** @typedef {{events: number, oldest_ms: number}} Lag */

const STARTS = [["earliest", "the oldest retained event"], ["@1h", "1 hour ago"], ["@24h", "24 hours ago"], ["@168h", "7 days ago"]];

/** Describes a backlog. @param {{lag: Lag}} subject */
export const waiting = ({ lag }) => (lag.events ? `${count(lag.events, "event")}, oldest ${duration(lag.oldest_ms)}` : "none");

/** The buttons that deliver events again. @param {(action: string, body?: unknown) => Promise<unknown>} post */
export const repeatButtons = (post) => [
  button("Redeliver…", async () => {
    const begun = await ask({ title: "Redeliver dead letters?", action: "Redeliver", run: () => post("dead-letters/redeliver"), text: "Each dead letter that has not been delivered since gets a new series of attempts, even if the original event has expired." });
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
