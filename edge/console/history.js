// Reads a topic's stored events in both directions.
import { client, withToken } from "./page.js";

/** @import { Page, PushdEvent } from "../pushd.js" */

const BEHIND = "The topic's partition is unavailable or catching up. Retry shortly.";

/**
 * Reads one page forward. An empty page always means that there are no more events.
 * @param {string} topic @param {string} after @param {number} limit @param {AbortSignal} signal @returns {Promise<Page>}
 */
export async function readAfter(topic, after, limit, signal) {
  const page = await withToken(() => client.history(topic, { after, limit, signal }));
  if (!page.events.length && !page.up_to_date) throw new Error(BEHIND);
  return page;
}

/**
 * Returns up to `limit` of the last retained events below an offset, oldest first, and whether older ones exist.
 * There are none if the topic has left the given epoch.
 * @param {string} topic @param {{offset: number, epoch?: number}} before @param {number} limit @param {AbortSignal} signal
 * @returns {Promise<{events: PushdEvent[], more: boolean}>}
 */
export async function readBefore(topic, { offset, epoch }, limit, signal) {
  try {
    const page = await withToken(() => client.history(topic, { before: offset, epoch, limit, signal }));
    if (!page.up_to_date && (page.events.at(-1)?.offset ?? offset) < offset - 1) throw new Error(BEHIND);
    return { events: page.events, more: Boolean(page.has_older) };
  } catch (/** @type {any} */ err) {
    if (err.code !== "events_gone") throw err;
    return { events: [], more: false };
  }
}
