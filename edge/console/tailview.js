// The live tail's controls and event list, newest first.
import { eventRow } from "./events.js";
import { ask, badge, button, count, failure, field, h, number, put } from "./page.js";
import { Tail } from "./tail.js";

/** @import { Entry } from "./tail.js" */

const RENDER_MS = 100; // a burst of events costs one layout
const TRANSPORTS = [["", "Automatic"], ["ws", "WebSocket"], ["sse", "SSE"], ["longpoll", "Long poll"], ["poll", "Short poll"]];

/**
 * Returns a section that tails a topic or pattern until signal aborts.
 * @param {string} topic @param {number} offset an event to open instead of starting live, or 0 @param {AbortSignal} signal
 */
export function tailSection(topic, offset, signal) {
  let timer = 0;
  const tail = new Tail(topic, () => { timer ||= setTimeout(render, RENDER_MS); });
  const status = h("p.tail-status"), problem = h("div"), list = h("div.events"), end = h("p.quiet");
  const filter = field({ name: "filter", label: "Filter", type: "search", placeholder: "Payload, type, sender, header", oninput: tail.changed });
  const transport = field({ name: "via", label: "Transport", options: TRANSPORTS, onchange: () => {
    tail.via = transport.control.value || undefined;
    link(0);
    tail.start();
  } });
  const toggle = button("Pause", () => {
    if (!tail.paused) return tail.pause();
    link(0);
    return tail.resume();
  }, { main: true });
  const older = button("Load older", () => tail.loadOlder());
  const link = (/** @type {number} */ to) => {
    offset = to;
    if (!tail.isPattern) history.replaceState(null, "", `#/topics/${encodeURIComponent(topic)}${to ? `?event=${to}` : ""}`);
  };
  /** @type {WeakMap<Entry, Element>} */
  const rows = new WeakMap();
  const rowOf = (/** @type {Entry} */ entry) => {
    const { event } = entry, onOpen = () => { tail.pause(); link(event?.offset ?? 0); };
    const row = rows.get(entry) ?? (event ? eventRow(event, !tail.isPattern && event.offset === offset, tail.isPattern, onOpen, tail.replace.bind(tail, entry)) : h("p.bad", {}, entry.text));
    rows.set(entry, row);
    return row;
  };
  function render() {
    timer = 0;
    const text = filter.control.value.trim().toLowerCase();
    const shown = tail.entries.filter((entry) => !entry.event || entry.text.includes(text));
    reconcile(list, shown.map(rowOf).reverse());
    put(status, ...describe(tail, text ? shown : undefined));
    put(problem, tail.error && failure(tail.error));
    put(toggle, new Text(tail.paused ? "Resume" : "Pause"));
    toggle.hidden = tail.ended && !tail.unseen;
    older.hidden = !tail.oldest;
    end.textContent = footnote(tail);
  }
  signal.addEventListener("abort", () => tail.detach());
  if (offset && !tail.isPattern) tail.seek(offset);
  else tail.start();
  render();
  const seek = !tail.isPattern && button("Go to…", () => askPosition(tail, link));
  return h("section.tail", { "aria-label": "Events" }, h("div.bar", {}, filter, transport, toggle, seek, status), problem, list, h("div.actions", {}, older, end));
}

/** Leaves the remaining rows in place, which preserves focus, selection and scroll position. @param {Element} list @param {Element[]} rows */
function reconcile(list, rows) {
  const wanted = new Set(rows);
  for (const row of [...list.children]) if (!wanted.has(row)) row.remove();
  let next = list.firstElementChild;
  for (const row of rows) {
    if (row === next) next = row.nextElementSibling;
    else list.insertBefore(row, next);
  }
}

/** @param {Tail} tail @param {Entry[]} [matches] */
function describe({ ended, paused, state, unseen, entries }, matches) {
  const events = (/** @type {Entry[]} */ list) => list.filter((entry) => entry.event).length;
  return [
    ended && !unseen ? badge("ended", "off") : paused ? badge("paused", "off") : state === "open" ? badge("live", "good") : badge("connecting", "warn"),
    h("span.quiet", {}, ` ${matches ? `${number(events(matches))} of ` : ""}${count(events(entries), "event")}${unseen ? `, ${number(unseen)} new` : ""}`),
  ];
}

/** @param {Tail} tail */
function footnote(tail) {
  if (tail.error || tail.oldest) return "";
  if (tail.isPattern) return "A pattern shows new events only. Open a topic to scroll back.";
  if (tail.historyDenied) return "Showing new events only: history requires the hist permission.";
  return tail.entries.length ? "Start of retained history." : tail.ended ? "No events are retained." : "Waiting for events.";
}

/** @param {Tail} tail @param {(offset: number) => void} link */
function askPosition(tail, link) {
  return ask({
    title: "Go to event", text: "Shows the event and those that precede it.", action: "Go",
    fields: [{ name: "offset", label: "Offset", type: "number", min: 1, max: Number.MAX_SAFE_INTEGER - 1 }, { name: "time", label: "Or local time", type: "datetime-local", step: 1 }],
    run: (/** @type {Record<string, string>} */ { offset, time }) => {
      if (!offset === !time) throw new Error("Enter either an offset or a time.");
      link(Number(offset));
      return tail.seek(offset ? Number(offset) : new Date(time));
    },
  });
}
