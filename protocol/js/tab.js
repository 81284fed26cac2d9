/** @import { Client } from "./pushd.js" */

const PAGE_EVENTS = ["online", "offline", "visibilitychange", "pagehide", "pageshow"];

/**
 * Adapts a client's connections to the life cycle of its page.
 *
 * All tabs share six HTTP/1.1 connections per host. So only the hidden tab that holds a Web Lock keeps its streams and long
 * polls; the others use short polls until they are visible.
 */
export class Tab {
  cached = false; // the page is in the back/forward cache
  yielding = false; // it must not hold HTTP connections
  watching = false;
  /** @type {(() => void) | undefined} */
  unlock;
  /** @type {Promise<void>} resolves when yielding is up to date */
  decided = Promise.resolve();

  /** @param {Client} client */
  constructor(client) { this.client = client; }

  /** Listens only while there are subscriptions, so that an unused client can be collected. @param {boolean} on */
  watch(on) {
    if (on === this.watching) return;
    this.watching = on;
    this.cached = false;
    for (const type of PAGE_EVENTS) globalThis[on ? "addEventListener" : "removeEventListener"]?.(type, this.handle, true);
    this.review();
  }

  /** @param {Event & {persisted?: boolean}} event */
  handle = ({ type, persisted }) => {
    // A page that unloads keeps its connections, so that its members stay present across a reload.
    if (persisted) this.cached = type === "pagehide";
    // A device that wakes up or changes its network does not tell its connections.
    // Offline, the client reconnects instead of waiting: a node on this machine is still reachable.
    const offline = type === "offline", online = type === "online";
    if (online) this.client.level = 0; // a WebSocket that failed just before the network returned is not blocked
    for (const socket of this.client.sockets) if (offline) socket.end(socket.unreachable());
    for (const sub of this.client.subscriptions) {
      sub.lost ||= offline;
      if (persisted || offline || online && (sub.lost || !sub.socket)) sub.restart();
    }
    for (const socket of this.client.sockets) socket.ping();
    this.review();
  };

  /** Whether requests are known to share a connection. Browsers hide the protocol of other origins. */
  get multiplexed() {
    const { options, base } = this.client;
    const requests = /** @type {PerformanceResourceTiming[]} */ (globalThis.performance?.getEntriesByType?.("resource") ?? []);
    return options.keepStreams || requests.some((r) => r.name.startsWith(base + "/") && /^h[23]/.test(r.nextHopProtocol));
  }

  /** Whether the page is hidden and has subscriptions that would hold HTTP/1.1 connections. */
  get competing() { return globalThis.document?.visibilityState === "hidden" && !this.cached && this.streaming.length > 0 && !this.multiplexed; }

  get streaming() { return [...this.client.subscriptions].filter((sub) => holdsConnection(this.client.preferred(sub))); }

  /** Decides again whether to yield. */
  review() {
    return this.decided = this.decided.then(async () => {
      const { competing } = this;
      if (!competing) this.unlock?.();
      this.unlock = competing ? this.unlock ?? await tryLock("pushd " + this.client.nodes[0]) : undefined;
      const yielding = competing && !this.unlock;
      if (yielding === this.yielding) return;
      this.yielding = yielding;
      for (const sub of this.streaming) sub.restart();
    });
  }
}

/** @param {string} via */
export function holdsConnection(via) { return via === "sse" || via === "longpoll"; }

/** Resolves to the function that releases the lock, if it was free. @param {string} name @returns {Promise<(() => void) | undefined>} */
function tryLock(name) {
  return new Promise((resolve) => {
    const locks = globalThis.navigator?.locks; // only in secure contexts
    if (!locks) return resolve(undefined);
    const hold = () => new Promise((release) => resolve(/** @type {() => void} */ (release)));
    locks.request(name, { ifAvailable: true }, (lock) => lock && hold()).catch(() => {}).then(() => resolve(undefined));
  });
}
