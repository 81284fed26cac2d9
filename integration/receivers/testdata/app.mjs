// What the applications in Node and in the page share. integration/internal/cell has their protocol.
import { Client } from "@pushd/client";

export const POLL_MS = 400;
const FIRST_TOKEN = 2; // its offset
const TIMEOUT_MS = 30000; // dozens of clients share one event loop, on a machine that may be busy
const REPORT_MS = 50; // for which tokens are collected

/** The application's own failure. */
export class Planned extends Error {}

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const aborted = (signal) => new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", resolve)));

/**
 * Returns the function that takes the test's orders. A receiver is an async function of an App and a signal. It returns
 * once the signal has aborted or the topic has ended, and is then called again to continue, until the cell has finished.
 */
export function serve(receivers, send, clientOptions) {
  const apps = new Map();
  console.error = (...values) => values.some((value) => value instanceof Planned) || send({ id: 0, error: values.map((value) => value?.stack ?? value).join(" ") });
  return ({ id, start, go }) => {
    if (start) apps.set(id, new App(id, start, send, clientOptions(start, id))).get(id).run(receivers[start.receiver]);
    else if (go) apps.get(id).going.abort();
    else apps.get(id).stop();
  };
}

/** The application of one cell. */
class App {
  going = new AbortController();
  leaving = new AbortController(); // ends the present receiver
  finished = false;
  text = ""; // all tokens so far
  count = 0; // of those
  unreported = "";
  uncaught = 0; // planned failures that onError has not received
  limitMs; // of the next read

  constructor(id, cell, send, options) {
    Object.assign(this, { id, cell, send, cursor: cell.after });
    this.client = new Client({ url: cell.urls, timeoutMs: TIMEOUT_MS, getToken: async () => (await fetch(cell.token_url)).text(), ...options });
  }

  async run(receiver) {
    try {
      while (!this.finished) {
        this.leaving = new AbortController();
        await receiver(this, this.leaving.signal);
      }
    } catch (error) {
      this.fail(error);
    }
    this.report({ done: true });
  }

  stop() {
    this.finished = true;
    this.going.abort();
    this.leaving.abort();
    this.client.close();
  }

  report(fields) {
    if (this.unreported) this.send({ id: this.id, got: this.unreported, attempt: this.attempt });
    this.unreported = "";
    if (fields) this.send({ id: this.id, ...fields });
  }

  fail(error) { this.report({ error: error?.stack ?? JSON.stringify(error) }); }

  /** Says that the receiver would get every later event, and waits until it may read. */
  async ready() {
    if (this.going.signal.aborted) return;
    this.report({ ready: true });
    await aborted(this.going.signal);
  }

  got(token, attempt) {
    if (attempt !== this.attempt) this.report();
    if (!this.unreported) setTimeout(() => this.report(), REPORT_MS);
    this.attempt = attempt;
    this.unreported += token;
    this.text += token;
    this.count++;
  }

  /** Performs the cell's action if the token is marked. A handler that cannot return a promise blocks instead. */
  act(token, blocking = false) {
    const { marks, action } = this.cell, ms = marks[token], { leaving } = this;
    if (ms === undefined) return undefined;
    delete marks[token];
    if (action === "timeout") return void (this.limitMs = ms);
    if (action === "hide") return void setTimeout(() => this.hide(ms), ms);
    if (action === "cancel") return void setTimeout(() => this.cancel(leaving), ms);
    this.report({ acted: true });
    if (action === "publish") return this.client.publish("replies", token).catch((error) => this.finished || this.fail(error));
    if (action === "unsubscribe") return leaving.abort();
    if (action === "throw") {
      this.uncaught++;
      throw new Planned(token);
    }
    if (!blocking) return sleep(ms);
    for (const until = performance.now() + ms / 5; performance.now() < until;);
  }

  cancel(leaving) {
    leaving.abort();
    this.report({ acted: true });
  }

  timedOut() {
    this.limitMs = undefined;
    this.report({ acted: true });
  }

  /** The handler of a subscription. */
  handle = (event) => {
    if (event.end) return void (this.finished = true);
    this.got(event.data);
    return this.act(event.data);
  };

  onGap = ({ from, to }) => this.report({ gap: { from, to } });

  onError = (error) => {
    if (error instanceof Planned) this.uncaught--;
    else if (!error?.temporary) this.fail(error);
  };

  /** The options of a subscription that continues the last one. */
  get options() {
    return { after: this.cursor, via: this.cell.transport, pollMs: POLL_MS, onGap: this.onGap, onError: this.onError };
  }
}

/**
 * The options of a live state, which is the text of the tokens. The application has got a token when its state has it.
 * The first load is slow, so events queue behind it. Only a gap, a failure of reduce or a remount has a reason to load
 * again, and reads the topic as its database; after any other reload, tokens are missing. An unsubscribe continues from
 * initial. So does the state that precedes a gap, and the load is how the application learns of that.
 */
export function liveOptions(app) {
  const { action, transport, gap, after } = app.cell;
  if (gap) app.place ??= { state: { loaded: 0, count: 0, text: "" }, cursor: after };
  return {
    via: transport,
    pollMs: POLL_MS,
    initial: gap || action === "unsubscribe" ? app.place : undefined,
    async load() {
      await app.ready();
      const events = gap || app.count && (action === "throw" || action === "cancel") ? await storedTokens(app) : [];
      if (gap && !app.count) app.onGap({ from: FIRST_TOKEN, to: events[0].offset - 1 });
      for (const event of events.slice(app.count)) app.got(event.data);
      return { loaded: events.at(-1)?.offset ?? 0, count: events.length, text: events.map((event) => event.data).join("") };
    },
    reduce(state, event) {
      if (event.end || event.offset <= state.loaded) return state;
      const next = { ...state, count: state.count + 1, text: state.text + event.data };
      if (next.count > app.count) app.got(event.data);
      app.place = { state: next, cursor: event.cursor };
      app.act(event.data, true);
      return next;
    },
  };
}

async function storedTokens({ client, cell }) {
  for (;;) {
    const page = await client.history(cell.topic, { after: "earliest", types: "token", limit: 1000 });
    if (page.up_to_date) return page.events;
  }
}
