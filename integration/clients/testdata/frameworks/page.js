// What the pages share that mount the hooks against a node without authentication.
import { createRoot } from "react-dom/client";

export const range = (count) => Array.from({ length: count }, (_, i) => i);
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export async function until(ready) {
  for (const start = Date.now(); !ready(); await pause(5)) {
    if (Date.now() - start > 25000) throw new Error(`timed out: ${ready}`);
  }
}

export async function publishAll(client, topic, payloads) {
  for (let at = 0; at < payloads.length; at += 1000) await client.publishBatch(payloads.slice(at, at + 1000).map((data) => ({ topic, data })));
}

const roots = [];

/** Renders an element, and returns its container. */
export function mount(element) {
  const container = document.body.appendChild(document.createElement("div")), root = createRoot(container);
  roots.push({ root, container });
  root.render(element);
  return container;
}

export function unmountAll() {
  for (const { root, container } of roots.splice(0)) {
    root.unmount();
    container.remove();
  }
}
