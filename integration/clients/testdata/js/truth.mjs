// Seeded histories of random calls, network faults and misbehaving callbacks. PUSHD_SEED and PUSHD_HISTORIES select others.
//
// - No subscription, and no connectionState, says "open" for longer than the heartbeat allows while it cannot receive.
// - A subscription receives what the client publishes after it, unless it has failed first.
// - Once the faults end, every call has settled, and every subscription has each event once or an exact gap, or has closed
//   with an error that has a permanent cause.
// - A history takes the same course if the client and its subscriptions are in Vue's reactive state.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "@pushd/client";
import { reactive } from "vue";
import { ModelNetwork } from "./model-network.mjs";
import { newToken } from "./model-node.mjs";
import { delay, virtualTime } from "./virtual-time.mjs";

const HEARTBEAT_MS = 30000; // pingMs + timeoutMs
const ALLOWED_MS = HEARTBEAT_MS + 3000; // with the pause of a short poll
const STEPS = 40, RECOVERY_SECONDS = 120;
const FAULTS = ["reset", "silence", "no WebSockets", "502"];
const VIAS = [undefined, undefined, "ws", "sse", "longpoll", "poll"];

console.error = () => {}; // the failures of callbacks are logged

/** @template T @param {T[]} list @returns {T} */
const oneOf = (list) => list[Math.floor(Math.random() * list.length)];
const fail = () => { throw oneOf([new Error("failed"), "text", undefined, Object.create(null)]); };

/** What getToken may do. Only the last two can close a subscription. @type {Record<string, () => unknown>} */
const TOKEN_ENDPOINTS = {
  works: () => newToken(),
  throws: fail,
  hangs: () => new Promise(() => {}),
  "is slow": () => delay(Math.random() * 25000).then(() => newToken()),
  "is very late": (token = newToken()) => delay(40000 + Math.random() * 120000).then(() => token),
  "returns a login page": () => oneOf(["<!DOCTYPE html>\n<form>\n</form>", "<html><body>Sign in</body></html>"]),
  "returns an object": () => ({}),
  "returns a wrong token": () => oneOf(["wrong", "two\nlines"]),
};

/** @typedef {<T extends object>(object: T) => T} View how the application reaches an object of the client */

/** An application that has kept the original beside the proxy, and uses both. @returns {View} */
function sometimesReactive() {
  let uses = 0;
  return (object) => (++uses % 3 ? reactive(object) : object);
}

/** One subscription to a topic of its own, and what it has been told. */
class Watch {
  /** @type {[number, number][]} ranges of offsets, from events and gaps */
  received = [];
  busy = 0; // running handlers
  idleAt = 0; // when it last opened, or a handler returned
  failed = false;

  /** @param {History} history @param {string} topic */
  constructor(history, topic) {
    const { client, node } = history, after = oneOf(["latest", "earliest"]);
    const handle = async (from, to) => {
      this.received.push([from, to]);
      this.busy++;
      try {
        await history.misbehave(0.03);
      } finally {
        this.busy--;
        this.idleAt = Date.now();
      }
    };
    this.view = history.view;
    this.topic = topic;
    this.events = node.topic(topic).events;
    /** The first offset that it must receive, as far as that is known. */
    this.owed = after === "earliest" ? 1 : Infinity;
    this.original = client.subscribe(topic, {
      after,
      via: history.via ?? oneOf(VIAS),
      onEvent: ({ offset }) => handle(offset, offset),
      onGap: ({ from, to }) => handle(from, to),
      onError: () => {
        this.failed = true;
        return history.misbehave(0.3);
      },
      onState: (state) => {
        if (state === "open") [this.idleAt, this.owed] = [Date.now(), Math.min(this.owed, this.events.length + 1)];
        return history.misbehave(0.3);
      },
    });
  }

  get subscription() { return this.view(this.original); }

  get label() { return `${this.topic} via ${this.subscription.via}`; }

  /** @param {number} tokenAt when getToken last returned */
  checkState(tokenAt) {
    const { state, closed } = this.subscription, due = this.events[Math.max(this.received.at(-1)?.[1] ?? 0, this.owed - 1)];
    if (closed) this.closedAt ??= Date.now();
    if (closed) assert(state === "closed" || Date.now() - this.closedAt <= ALLOWED_MS, `${this.label} is closed, but says ${state}`);
    if (closed || state !== "open" || this.busy || !due) return; // a handler applies backpressure
    const deafMs = Date.now() - Math.max(due.storedAt, this.idleAt, tokenAt);
    assert(deafMs <= ALLOWED_MS, `${this.label} says open, but has not received offset ${due.offset} for ${deafMs} ms`);
  }

  /** @param {boolean} mayFail there was a permanent cause for an error */
  checkResult(mayFail) {
    const { state, closed, error } = this.subscription, { received, label } = this;
    received.forEach(([from], i) => assert(i ? from === received[i - 1][1] + 1 : from <= this.owed, `${label} is owed ${this.owed}, and got ${received.join(" ")}`));
    if (error) assert(mayFail || this.topic === "secret", `${label} has closed with ${error.code}: ${error.message}`);
    if (closed) return assert(state === "closed" && (error || this.unwanted), `${label} has closed silently, or says ${state}`);
    assert.deepEqual([label, state, received.at(-1)?.[1]], [label, "open", this.events.length]);
  }
}

class History {
  network = new ModelNetwork();
  node = this.network.node;
  /** @type {Watch[]} */
  watches = [];
  /** @type {Set<Promise<unknown>>} */
  calls = new Set();
  endpoint = "works";
  mayFail = false;
  tokenAt = 0;
  faultAt = 0; // when the network last had a fault
  receivingAt = 0; // when a subscription was last open, or the first one began
  calm = false;
  /** @type {(() => void)[]} end the callbacks that hang */
  releases = [];

  /** @param {(ms: number) => Promise<void>} pass @param {View} view */
  constructor(pass, view) {
    const { WebSocket } = this.network, observe = () => this.misbehave(0.3);
    const fetch = oneOf([globalThis.fetch = this.network.fetch, undefined]); // the option keeps publishes off WebSockets
    this.pass = pass;
    this.view = view;
    this.via = oneOf(VIAS); // one transport makes subscriptions share connections
    this.original = new Client({ url: "http://node", fetch, WebSocket, getToken: () => this.getToken(), onState: observe, onConnectionState: observe });
  }

  get client() { return this.view(this.original); }

  /** What has happened. Each connection and each callback draws a random number, so the next one reflects them all. */
  get course() { return { received: this.watches.map(({ received }) => received), tokens: this.node.tokens, next: Math.random() }; }

  async getToken() {
    this.mayFail ||= !this.calm && /object|wrong/.test(this.endpoint);
    const token = await (this.calm ? newToken(3600000) : TOKEN_ENDPOINTS[this.endpoint]()); // no renewal interrupts the last check
    this.tokenAt = Date.now();
    return token;
  }

  /** Sometimes throws, rejects, returns rubbish, returns late, or hangs until the faults end. @param {number} chance */
  misbehave(chance) {
    if (this.calm || Math.random() >= chance) return undefined;
    return oneOf([fail, async () => fail(), () => ({ then: 1 }), () => delay(Math.random() * 40000), () => new Promise((resolve) => this.releases.push(resolve))])();
  }

  /** @param {Promise<unknown>} call */
  track(call) {
    this.calls.add(call);
    call.catch(() => {}).then(() => this.calls.delete(call));
  }

  subscribeAndPublish() {
    const watch = new Watch(this, Math.random() < 0.1 ? "secret" : `t${this.watches.length}`), began = Date.now();
    this.watches.push(watch);
    this.track(this.client.publish(watch.topic, 1).then(({ offset }) => {
      if (!watch.failed && this.faultAt < began - 2 * HEARTBEAT_MS) watch.owed = Math.min(watch.owed, offset);
    }));
  }

  act() {
    const { client, network, node, watches } = this, watch = oneOf(watches);
    const close = (list) => list.forEach((one) => { one.unwanted = true; });
    oneOf([
      () => this.subscribeAndPublish(),
      () => this.subscribeAndPublish(),
      () => this.track(client.publish(watch.topic, 2)),
      () => this.track(oneOf([() => client.refreshToken(), () => client.refreshToken(newToken()), () => client.history(watch.topic)])()),
      () => (Math.random() < 0.8 ? close([watch], watch.subscription.close()) : close(watches, client.close())),
      () => node.expire(watch.topic),
      () => network.setFault(Math.random() < 0.5 ? oneOf(FAULTS) : undefined),
      () => network.setFault(),
      () => { this.endpoint = oneOf(Object.keys(TOKEN_ENDPOINTS).slice(0, Math.random() < 0.8 ? -2 : undefined)); },
    ])();
  }

  /** Lets time pass, while another publisher stores events. @param {number} seconds */
  async watchFor(seconds) {
    for (; seconds > 0; seconds--) {
      const live = this.watches.filter(({ subscription }) => !subscription.closed), { connectionState } = this.client;
      for (const { topic } of live) if (Math.random() < 0.15) this.node.store(topic, 0);
      for (const watch of this.watches) watch.checkState(this.tokenAt);
      if (connectionState !== "open" || live.some(({ subscription }) => subscription.state === "open")) this.receivingAt = Date.now();
      assert(Date.now() - Math.max(this.receivingAt, this.tokenAt) <= ALLOWED_MS, "connectionState says open, but no subscription is");
      if (this.network.fault) this.faultAt = Date.now();
      await this.pass(1000);
    }
  }

  async run() {
    this.subscribeAndPublish();
    for (let step = 0; step < STEPS; step++) {
      this.act();
      if (this.network.fault) this.faultAt = Date.now();
      await (Math.random() < 0.5 ? this.pass(Math.floor(Math.random() * 60)) : this.watchFor(Math.random() * 40));
    }
    this.calm = true;
    this.network.setFault();
    this.releases.forEach((release) => release());
    await this.watchFor(RECOVERY_SECONDS);
    for (const { topic } of this.watches) this.node.store(topic, "last");
    await this.pass(5000);
    for (const watch of this.watches) watch.checkResult(this.mayFail);
    assert.equal(this.calls.size, 0, "calls are pending");
    assert(!this.node.tokens.some((token) => token?.includes("<")), "a web page was sent as a token");
  }
}

const firstSeed = Number(process.env.PUSHD_SEED ?? 1);
for (let seed = firstSeed; seed < firstSeed + Number(process.env.PUSHD_HISTORIES ?? 30); seed++) {
  test(`seed ${seed}`, async (t) => {
    const courses = [];
    for (const [name, view] of [["plain", (object) => object], seed % 2 ? ["reactive", reactive] : ["sometimes reactive", sometimesReactive()]]) {
      await t.test(name, async (t) => {
        const history = new History(virtualTime(t, seed), view);
        await history.run();
        courses.push(history.course);
      });
    }
    assert.deepEqual(courses[1], courses[0]);
  });
}
