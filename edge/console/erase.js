// Erases one event, after a confirmation.
import { ask, button, client, h, notify, withToken } from "./page.js";

/** @import { PushdEvent } from "../pushd.js" */

const ERASED = "pushd.erased";
const ERASABLE_TOPIC = /^([^$]|\$(webhook|consumer)\.dead\.)/;

/** Returns "" for an event that cannot be erased. @param {PushdEvent} event @param {(placeholder: PushdEvent) => void} onErased */
export function eraseButton(event, onErased) {
  const { topic, offset, type } = event;
  if (!offset || type === ERASED || !ERASABLE_TOPIC.test(topic)) return "";
  return h("p.actions", {}, button("Erase…", async () => {
    const erased = await ask({
      title: `Erase event ${offset} of ${topic}?`, danger: true, action: "Erase event", run: () => withToken(() => client.erase(event)),
      text: "Its payload, type, headers and sender will be erased permanently, also from its dead letters. Subscribers that already have it are not told, and backups keep it.",
    });
    if (!erased) return;
    notify(`Erased event ${offset} of ${topic}.`);
    onErased(placeholderOf(event));
  }, { danger: true }));
}

/** It is not read back, because an edge node can serve the original for a while. @param {PushdEvent} event @returns {PushdEvent} */
function placeholderOf({ topic, offset, epoch, id, time, type, end }) {
  const content = end ? { type, end, data: "" } : { type: ERASED, content_type: "application/json", data: {} };
  return { topic, offset, epoch, id, time, ...content };
}
