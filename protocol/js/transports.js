// Reads one connection of a subscription, over each transport.

import { PushdError, TimeLimit, asPushdError, blocks, chunks, parse, replyError, sleep } from "./wire.js";

/** @import { Page } from "./pushd.js" */
/** @import { SharedStream } from "./shared.js" */
/** @import { Socket } from "./socket.js" */
/** @import { Subscription } from "./subscription.js" */
/** @import { Block } from "./wire.js" */

const LISTING_MS = 1000; // least time between member lists, when events of other subscriptions end a shared poll

/** Reads and delivers one page. @param {Subscription} sub @returns {Promise<Page>} */
export async function readPage(sub, waitMs = 0) {
  const init = { signal: sub.lap.signal, headers: { Accept: "application/json" } };
  const { client } = sub, path = "/v1/events?" + sub.query(waitMs ? { wait: waitMs + "ms" } : {});
  const { text } = await client.exchange(path, init, waitMs + client.options.timeoutMs, client.tokens);
  const page = parse(text);
  sub.started(); // before the handlers, which may await a publish
  for (const gap of page.gaps ?? []) await sub.missed(gap);
  for (const event of page.events) if (!(await sub.give(event))) return page;
  sub.cursor = page.cursor;
  if (page.ended) sub.finish();
  return page;
}

/** @param {Subscription} sub */
export async function readPages(sub) {
  const { waitMs, lap: { signal } } = sub;
  let page = await readPage(sub), moved = false; // returns immediately, and turns "latest" into a cursor
  sub.change("open");
  while (!signal.aborted) {
    await listMembers(sub);
    // An empty page is not up to date if a partition has no leader, its replica is behind, or a filter has skipped events.
    if (!waitMs && (page.up_to_date || !page.events.length && (sub.filter.empty || !moved))) await sleep(sub.pollMs, signal);
    const { cursor } = sub;
    page = await readPage(sub, waitMs);
    moved = page.cursor !== cursor;
    sub.opened();
  }
}

/** Polls carry no presence, so the members are listed separately. @param {Subscription} sub */
async function listMembers(sub) {
  if (!sub.options.presence || !sub.options.onPresence) return;
  sub.listedAt = Date.now();
  for (const topic of sub.topics) await sub.notify("onPresence", await sub.client.presence(topic, { signal: sub.lap.signal }));
}

/** @param {Subscription} sub */
export async function readStream(sub) {
  const { client, lap: { signal } } = sub, { timeoutMs, pingMs } = client.options;
  const limit = new TimeLimit(timeoutMs, signal);
  try {
    const r = await client.open("/v1/events?" + sub.query({ envelope: 1 }), { signal, headers: { Accept: "text/event-stream" } }, limit);
    sub.token = client.token;
    if (r.status === 204 && r.headers.get("Pushd-Ended")) return sub.finish(); // without the header, the poll after the failure finds the end
    if (!r.headers.get("Content-Type")?.startsWith("text/event-stream")) throw new Error("the response is not an event stream");
    for await (const block of blocks(chunks(r, limit, () => (sub.works ? pingMs + timeoutMs : timeoutMs)))) {
      if (!sub.works && block.event !== "pushd.error") sub.opened();
      if (!(await takeBlock(sub, block))) return;
    }
    if (!sub.works) throw new Error("the stream ended before it began");
  } catch (err) {
    throw asPushdError(err, sub.base);
  } finally {
    limit.end();
  }
}

/** Handles one block of a stream; false at the end. @param {Subscription} sub @param {Block} block */
async function takeBlock(sub, { id, event, data, retry }) {
  const value = data && parse(data), { tokens } = sub.client;
  if (!event?.startsWith("pushd.")) {
    if (value && !(await sub.give(value))) return false;
    if (value) sub.pauseMs = value.end ? 1 : 0; // the reconnect tells whether all topics have ended
  } else if (event === "pushd.gap") {
    await sub.missed(value);
  } else if (event === "pushd.presence") {
    await sub.notify("onPresence", value);
  } else if (event === "pushd.token") {
    if (!sub.closed && tokens.drop(sub.token)) tokens.current().catch((err) => sub.report(err)); // for the next stream
  } else if (event === "pushd.drain") {
    sub.pauseMs = value?.after_ms ?? retry ?? 0;
    sub.client.leave(sub.base);
  } else if (event === "pushd.error") {
    throw new PushdError(value.code, value.detail, value.status, value.retry_after_ms ?? retry);
  }
  if (id) sub.cursor = id;
  return true;
}

/** Reads from a connection that subscriptions share. @param {Subscription} sub @param {Socket|SharedStream} connection */
export async function readPushes(sub, connection) {
  const reader = connection.join(sub), { signal } = sub.lap;
  signal.addEventListener("abort", () => connection.leave(reader));
  try {
    while (!signal.aborted) {
      const p = await reader.next();
      if (!p || signal.aborted) return;
      await takePush(sub, p);
    }
  } finally {
    sub.socket = sub.stream = undefined;
    connection.leave(reader);
  }
}

/** Handles a message of pushd.v1.json, or a connection's own failure, again or polled. @param {Subscription} sub @param {any} p */
async function takePush(sub, p) {
  if (p.failure) throw p.failure;
  if (p.error?.code === "forbidden" && sub.via === "poll") { // a short poll of its own needs only hist
    sub.solitary = true;
    return sub.restart();
  }
  if (p.error) throw replyError(p.error);
  if (p.event) {
    if (p.event.cursor) sub.stalledAt = 0;
    await sub.give(p.event);
  } else if (p.subscribed) {
    if (sub.via === "longpoll") sub.change("open");
    else sub.opened();
    sub.cursor = p.subscribed.cursor;
    for (const list of p.subscribed.presence ?? []) await sub.notify("onPresence", list);
  } else if (p.gap) {
    await sub.missed(p.gap);
    sub.cursor = p.cursor ?? sub.cursor;
  } else if (p.position || p.ended) {
    sub.cursor = (p.position ?? p.ended).cursor;
    if (p.ended) sub.finish();
  } else if (p.presence) {
    await sub.notify("onPresence", p.presence);
  } else if (p.polled) {
    if (!p.polled.probing) sub.opened();
    if (Math.abs(Date.now() - sub.listedAt) >= Math.min(LISTING_MS, sub.waitMs || sub.pollMs)) await listMembers(sub);
  } else if (p.drain) {
    sub.pauseMs = p.drain.after_ms;
    sub.client.leave(sub.base);
  } else if (p.again) {
    sub.restart();
  }
}
