// Renders one event.
import { eraseButton } from "./erase.js";
import { bytes, facts, h, topicLink, when } from "./page.js";

const encoder = new TextEncoder();

/** An expandable row. Its details are built on first use, and onOpen is called whenever the user expands it. onErased gets its placeholder. */
export function eventRow(e, open, showTopic, onOpen, onErased) {
  const onclick = () => {
    if (row.open) return;
    if (row.childElementCount === 1) row.append(...details(e, showTopic, onErased));
    onOpen();
  };
  const row = h("details", { open },
    h("summary", { onclick }, h("b", {}, String(e.offset || "ephemeral")), h("time", {}, when(e.time)), showTopic && h("span", {}, e.topic), e.type && h("span.badge.off", {}, e.type),
      e.sender && h("span.sender", {}, "from ", h("bdi", {}, e.sender)), h("code", {}, preview(e.data))),
    open && details(e, showTopic, onErased));
  return row;
}

function details(e, showTopic, onErased) {
  const size = e.data instanceof Uint8Array ? e.data.length : encoder.encode(payloadText(e.data)).length;
  return [
    facts([["Topic", showTopic ? topicLink(e.topic) : ""], ["ID", e.id], ["Time", e.time], ["Type", e.type], ["Sender", e.sender], ["Content type", e.content_type], ["Size", bytes(size)], ...Object.entries(e.headers ?? {}).map(([k, v]) => [`Header ${k}`, v])]),
    h("pre", { tabindex: "0" }, e.data instanceof Uint8Array ? hex(e.data) : typeof e.data === "string" ? e.data : JSON.stringify(e.data, null, 2)),
    eraseButton(e, onErased),
  ];
}

export const payloadText = (data = "") => (typeof data === "string" ? data : JSON.stringify(data));

/** The beginning of an event's data, on one line. */
function preview(data) {
  return data instanceof Uint8Array ? `${bytes(data.length)} of binary data` : payloadText(data).slice(0, 300);
}

/** The first 4096 bytes, 16 on a line. */
function hex(data) {
  const lines = [];
  for (let i = 0; i < Math.min(data.length, 4096); i += 16) {
    const part = [...data.subarray(i, i + 16)];
    const shown = part.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : ".")).join("");
    lines.push(`${i.toString(16).padStart(6, "0")}  ${part.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(48)} ${shown}`);
  }
  return lines.join("\n") + (data.length > 4096 ? `\n… ${bytes(data.length - 4096)} more` : "");
}
