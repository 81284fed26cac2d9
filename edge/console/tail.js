// The state of a live tail: a bounded, contiguous window of events and the subscription that feeds it.
import { payloadText } from "./events.js";
import { readAfter, readBefore } from "./history.js";
import { client } from "./page.js";

/** @import { PushdEvent, State, Transport } from "../pushd.js" */
/** @typedef {{event?: PushdEvent, text: string, size: number}} Entry an event with its searchable text, or a notice */

const PAGE = 50;
const MAX_ENTRIES = 1000;
const MAX_SIZE = 64 << 20; // approximate payload bytes

/** @param {PushdEvent} event @returns {Entry} */
function entryOf(event) {
  const binary = event.data instanceof Uint8Array;
  const text = [event.topic, event.type, event.id, event.sender, ...Object.entries(event.headers ?? {}).flat(), binary ? "" : payloadText(event.data)].join("\n").toLowerCase();
  return { event, text, size: text.length + (binary ? event.data.length : 0) };
}

/** Drops entries from one end until the limits hold, and reports whether it dropped any. @param {Entry[]} entries @param {"shift"|"pop"} drop */
function trim(entries, drop) {
  const { length } = entries;
  let size = entries.reduce((sum, entry) => sum + entry.size, 0);
  while (entries.length > MAX_ENTRIES || size > MAX_SIZE) size -= entries[drop]()?.size ?? 0;
  return entries.length < length;
}

export class Tail {
  /** @type {Entry[]} the window, oldest first */
  entries = [];
  /** @type {State} "closed" while the window is detached from the end of the topic */
  state = "connecting";
  /** @type {Transport|undefined} */
  via;
  paused = false;
  ended = false; // the subscription has reached the end of an ended topic
  unseen = 0; // entries received during the pause, including those dropped from #held
  more = false; // older events may be retained
  historyDenied = false;
  /** @type {unknown} */
  error;
  /** @type {Entry[]} */
  #held = [];
  #run = new AbortController(); // of the subscription and the reads for this window

  /** @param {string} topic a topic or pattern @param {() => void} changed called after every change */
  constructor(topic, changed) {
    this.topic = topic;
    this.isPattern = topic.includes("*");
    this.changed = changed;
  }

  /** Cancels the subscription and pending reads. */
  detach() {
    this.#run.abort();
    this.#run = new AbortController();
    this.#held = [];
    this.unseen = 0;
    this.ended = false;
    this.state = "closed";
    this.paused = true;
  }

  /** Loads the latest events and subscribes from there. */
  start() {
    this.detach();
    this.state = "connecting";
    this.paused = false;
    return this.#attempt(async (signal) => {
      let page;
      try {
        page = await readAfter(this.topic, this.isPattern ? "latest" : `-${PAGE}`, PAGE, signal);
      } catch (/** @type {any} */ err) {
        signal.throwIfAborted();
        if (err.status === 401 || err.status === 400) {
          this.error = err;
          return this.detach();
        }
        this.historyDenied = err.status === 403; // the subscription retries anything else
      }
      this.entries = page?.events.map(entryOf) ?? [];
      this.more = !this.historyDenied;
      this.#subscribe(this.isPattern || this.historyDenied ? "latest" : page?.cursor ?? `-${PAGE}`, signal);
    });
  }

  pause() {
    this.paused = true;
    this.changed();
  }

  async resume() {
    if (this.state === "closed") return this.start();
    const overflowed = this.unseen > this.#held.length; // keeping the old entries would hide a hole
    this.entries = [...(overflowed ? [] : this.entries), ...this.#held.splice(0)];
    if (trim(this.entries, "shift") || overflowed) this.more = !this.historyDenied;
    this.unseen = 0;
    this.paused = false;
    this.changed();
  }

  /** Shows another event in place of an entry. @param {Entry} entry @param {PushdEvent} event */
  replace(entry, event) {
    this.entries = this.entries.map((one) => (one === entry ? entryOf(event) : one));
    this.changed();
  }

  /** The position to scroll back from, if there is one. */
  get oldest() {
    const { offset = 0, epoch } = this.entries.find((entry) => entry.event?.offset)?.event ?? {};
    return this.more && !this.isPattern && offset > 1 ? { offset, epoch } : undefined;
  }

  /** Pauses and extends the window backward. */
  loadOlder() {
    this.paused = true;
    return this.#attempt(async (signal) => {
      const from = this.oldest;
      if (!from) return;
      const { events, more } = await readBefore(this.topic, from, PAGE, signal);
      if (this.oldest?.offset !== from.offset) return; // the window moved during the read
      this.entries.unshift(...events.map(entryOf));
      this.more = more;
      if (trim(this.entries, "pop")) this.detach();
    });
  }

  /** Ends the window at an offset, or at the first event at or after a time. @param {number|Date} target */
  seek(target) {
    this.detach();
    return this.#attempt(async (signal) => {
      const offset = target instanceof Date ? (await readAfter(this.topic, "@" + target.toISOString(), 1, signal)).events[0]?.offset : target;
      if (!offset) throw new Error("No event was published at or after that time.");
      const { events, more } = await readBefore(this.topic, { offset: offset + 1 }, PAGE, signal);
      if (events.at(-1)?.offset !== offset) throw new Error(`Offset ${offset} is not retained: it has expired or has not been published.`);
      this.entries = events.map(entryOf);
      this.more = more;
    });
  }

  /** @param {(signal: AbortSignal) => Promise<void>} work */
  async #attempt(work) {
    const { signal } = this.#run;
    this.error = undefined;
    this.changed();
    try {
      await work(signal);
    } catch (err) {
      if (!signal.aborted) this.error = err;
    }
    this.changed();
  }

  /** @param {string} after @param {AbortSignal} signal */
  #subscribe(after, signal) {
    if (signal.aborted) return;
    let epoch = this.entries.at(-1)?.event?.epoch;
    const subscription = client.subscribe(this.topic, {
      after,
      via: this.via,
      types: ["*", "pushd.erased"], // the pages of history have placeholders too
      onEvent: (event) => {
        if (event.offset && !this.isPattern) {
          if (epoch && event.epoch !== epoch) this.#receive({ text: "The topic was recreated. The events below belong to its previous epoch.", size: 0 });
          epoch = event.epoch;
        }
        this.#receive(entryOf(event));
      },
      onGap: ({ topic, from, to, reason, from_unknown }) => this.#receive({ text: `Gap in ${topic} (${reason})${to ? `: offsets ${from_unknown ? "up" : from} to ${to}` : ""}`, size: 0 }),
      onError: (err) => {
        this.error = err;
        this.changed();
      },
      onState: (state) => {
        if (signal.aborted) return;
        this.state = state;
        if (state === "open") this.error = undefined;
        if (state === "closed") {
          this.paused = true;
          this.ended = subscription.ended;
        }
        this.changed();
      },
    });
    signal.addEventListener("abort", () => subscription.close());
  }

  /** @param {Entry} entry */
  #receive(entry) {
    const into = this.paused ? this.#held : this.entries;
    into.push(entry);
    const dropped = trim(into, "shift");
    if (this.paused) this.unseen++;
    else if (dropped) this.more = !this.historyDenied;
    this.changed();
  }
}
