// Erases stored events.

import { SIGNAL, kind, listOf, record, required, signature } from "./arguments.js";
import { PATH_TOPIC, TRIES } from "./signatures.js";

/** @import { Client } from "./pushd.js" */

/** @typedef {{topic: string, epoch?: number, offset?: number}} Erasable a stored event, or the result of its publish */

const MAX_ERASED_EVENTS = 1000;

const STORED_EVENT = kind("a stored event or the result of a publish, with a topic and the numbers epoch and offset", (value, at, given) => {
  const { topic, epoch, offset } = value ?? {};
  if (![epoch, offset].every((n) => Number.isSafeInteger(n) && n > 0)) return undefined;
  return { topic: PATH_TOPIC(topic, `${at}.topic`, given), epoch, offset };
});

const eraseArguments = signature("erase", { events: required(listOf(STORED_EVENT)), options: record({ tries: TRIES, signal: SIGNAL }) });

/** @param {Client} client @param {ArrayLike<unknown>} args of Client.erase @returns {Promise<void>} */
export async function eraseEvents(client, args) {
  const [events, { tries = 5, signal }] = /** @type {[Erasable[], {tries?: number, signal?: AbortSignal}]} */ (eraseArguments(args));
  if (!events.length || events.length > MAX_ERASED_EVENTS) throw new TypeError(`erase: pass 1 to ${MAX_ERASED_EVENTS} events, not ${events.length}`);
  const [{ topic, epoch }] = events;
  if (events.some((event) => event.topic !== topic || event.epoch !== epoch)) throw new TypeError("erase: the events must have one topic and epoch; call erase for each");
  const body = JSON.stringify({ epoch, offsets: events.map(({ offset }) => offset) });
  const init = { method: "POST", headers: { "Content-Type": "application/json" }, body, signal };
  await client.publisher.command(`/v1/topics/${encodeURIComponent(topic)}/erase`, init, tries, client.tokens);
}
