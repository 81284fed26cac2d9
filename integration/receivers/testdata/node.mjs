// The receivers of the JavaScript client in Node.
import { createInterface } from "node:readline";
import { LiveState } from "@pushd/client/live-state";
import { LiveStream } from "@pushd/client/live-stream";
import { createResumableStreamContext } from "@pushd/client/server";
import WebSocket from "ws";
import { POLL_MS, Planned, aborted, liveOptions, serve, sleep } from "./app.mjs";
import { show, streamOptions, takeTokens } from "./streams.mjs";

const NEIGHBOR_TOKENS = 150; // after which a neighbor subscribes or unsubscribes

async function callback(app, signal, onEvent = app.handle) {
  await app.ready();
  const subscription = app.client.subscribe(app.cell.topic, { ...app.options, onEvent, signal });
  await subscription.done;
  if (subscription.error) throw subscription.error;
  if (app.uncaught) throw new Error(`onError has missed ${app.uncaught} failures of onEvent`);
  app.cursor = subscription.cursor;
}

async function shared(app, signal) {
  const subscribe = (topic) => app.client.subscribe(topic, { ...app.options, after: "latest", onEvent() {} });
  app.quiet ??= subscribe("quiet");
  await callback(app, signal, (event) => {
    if (app.count % NEIGHBOR_TOKENS === 1) app.neighbor = app.neighbor ? app.neighbor.close() : subscribe(app.cell.topic);
    return app.handle(event);
  });
}

async function iterator(app, signal) {
  await app.ready();
  const subscription = app.client.subscribe(app.cell.topic, { ...app.options, signal });
  const events = app.cell.action === "timeout" ? withTimeouts(app, subscription) : subscription;
  try {
    for await (const event of events) await app.handle(event);
  } catch (error) {
    if (!(error instanceof Planned)) throw error;
  }
  app.cursor = subscription.cursor;
}

/** Races each next() against the time limit. One that has lost is still pending and takes the next event, so it is kept. */
async function* withTimeouts(app, subscription) {
  const events = subscription[Symbol.asyncIterator]();
  for (;;) {
    const pending = events.next();
    const inTime = app.limitMs === undefined || await Promise.race([pending, sleep(app.limitMs)]);
    if (!inTime) app.timedOut();
    const { done, value } = await pending;
    if (done) return;
    yield value;
  }
}

async function stream(app, signal) {
  await app.ready();
  const subscription = app.client.subscribe(app.cell.topic, app.options);
  await read(app, ReadableStream.from(subscription), signal, app.handle);
  app.cursor = subscription.cursor;
}

async function resumable(app, signal) {
  await app.ready();
  const { client, cell } = app, dot = cell.topic.lastIndexOf(".");
  client.subscribe = (topics, options) => Object.getPrototypeOf(client).subscribe.call(client, topics, { ...options, via: cell.transport, pollMs: POLL_MS });
  const context = createResumableStreamContext({ client, prefix: cell.topic.slice(0, dot), replayEnded: true });
  const chunks = await context.resumeExistingStream(cell.topic.slice(dot + 1), app.text.length);
  await read(app, chunks, signal, (data) => app.handle({ data }));
}

/** Reads a stream until it ends, or the signal cancels it. Releasing the lock is how a read of a stream times out. */
async function read(app, source, signal, handle) {
  let reader = source.getReader();
  const canceled = aborted(signal).then(() => reader.cancel()).catch(() => {}); // a read reports the stream's failure
  const timeOut = () => {
    reader.releaseLock();
    reader = source.getReader();
    app.timedOut();
  };
  while (!signal.aborted) {
    const current = reader, timer = app.limitMs !== undefined && setTimeout(timeOut, app.limitMs);
    try {
      const { done, value } = await reader.read().finally(() => clearTimeout(timer));
      if (done && !signal.aborted) return void (app.finished = true);
      if (!done) await handle(value);
    } catch (error) {
      if (current === reader && !(error instanceof Planned)) throw error;
    }
  }
  await canceled;
}

async function liveState(app, signal) {
  if (app.cell.gap) await app.ready(); // otherwise its load does that
  const onChange = ({ status, error }) => status === "closed" && error && app.fail(error);
  const live = new LiveState(app.client, app.cell.topic, { ...liveOptions(app), onChange });
  signal.addEventListener("abort", () => live.close());
  await aborted(signal);
}

const liveStream = (take) => async (app, signal) => {
  const live = new LiveStream(app.client, app.cell.topic, { ...streamOptions(app), onChange: (snapshot) => take(app, snapshot) });
  signal.addEventListener("abort", () => live.close());
  await aborted(signal);
};

async function liveTokens(app, signal) {
  await app.ready();
  if (!signal.aborted) await liveStream(takeTokens)(app, signal);
}

/** After a restart it returns early, and so reads anew. */
async function resumedAnswer(app, signal) {
  const { client, cell } = app, dot = cell.topic.lastIndexOf(".");
  const context = createResumableStreamContext({ client, prefix: cell.topic.slice(0, dot), replayEnded: true, silenceMs: cell.silence_ms || undefined });
  let text = "";
  try {
    for await (const chunk of await context.resumeExistingStream(cell.topic.slice(dot + 1))) {
      text += chunk;
      show(app, { text, status: "streaming" });
    }
    show(app, { text, status: "complete" });
  } catch (error) {
    if (error.code === "stream_restarted") return;
    show(app, { text, status: error.code === "stream_stalled" ? "stalled" : "failed", error });
  }
  await aborted(signal);
}

async function consume(app, signal) {
  await app.ready();
  const handler = async (event) => {
    if (event.end) return;
    await app.act(event.data);
    app.got(event.data, event.attempt);
  };
  const onError = (error) => error.code === "lease_lost" || app.onError(error);
  await app.client.consume(app.cell.consumer, handler, { concurrency: 100, onGap: app.onGap, onError, signal }).done;
}

const receivers = {
  callback, shared, iterator, stream, LiveState: liveState, LiveStream: liveTokens, resumable, consume,
  "LiveStream answer": liveStream(show), "resumable answer": resumedAnswer,
};
const take = serve(receivers, (report) => process.stdout.write(JSON.stringify(report) + "\n"), () => ({ WebSocket }));
for await (const line of createInterface({ input: process.stdin })) take(JSON.parse(line));
process.exit();
