// Web Push: registers this browser as a device of topics, so that their events arrive while no page is open.
//
// A service worker registration has one push subscription, which all tabs and users share. localStorage records the topics that
// it was created for, and a subscription is kept only while that record names its endpoint. A lost record therefore costs a new
// subscription, and never passes one user's messages to the next.

import { having, kind, required, signature } from "./arguments.js";
import { PushdError } from "./pushd.js";
import { TOPICS } from "./signatures.js";

/** @import { Client } from "./pushd.js" */

/**
 * @typedef {typeof globalThis extends {ServiceWorkerRegistration: {prototype: infer R}} ? R : never} Registration
 *   a ServiceWorkerRegistration, written so that a project without the DOM's types compiles too
 */

/** @typedef {{topic: string, id: string, service: string, sub?: string, created: string}} Device this browser's registration for a topic */

const MAX_TOPICS = 32;
const MAX_ATTEMPTS = 5;
const REMOVAL_MS = 5000;

const REQUESTER = required(having("request", "a pushd Client"));
const REGISTRATION = required(having("unregister", "a ServiceWorkerRegistration, such as await navigator.serviceWorker.ready"));
const DEVICE_TOPICS = required(kind(`1 to ${MAX_TOPICS} topics without wildcards`, (value, at, given) => {
  const topics = [...new Set(TOPICS(value, at, given))].sort();
  return topics.length > 0 && topics.length <= MAX_TOPICS && topics.every((topic) => /^[^*]+$/.test(topic)) ? topics : undefined;
}));

const enableArguments = signature("enablePush", { client: REQUESTER, topics: DEVICE_TOPICS, registration: REGISTRATION });
const disableArguments = signature("disablePush", { client: REQUESTER, registration: REGISTRATION });

/**
 * Registers this browser for exactly these topics, on which the token needs sub and push. It asks for the notification permission if
 * necessary, which browsers allow only during a click. Afterward, call it on every page load: it keeps the browser's subscription,
 * unless the topics or the cluster's key have changed. If one topic fails, the others stay registered.
 *
 * It rejects with a PushdError: the server's, or push_unsupported, push_denied, push_failed (the browser cannot reach its push
 * service; temporary) or push_superseded (disablePush, or enablePush with other topics, was called meanwhile in any tab).
 * @param {Client} client @param {string|string[]} topics @param {Registration} registration @returns {Promise<Device[]>}
 */
export async function enablePush(client, topics, registration) {
  const [, list] = enableArguments(arguments);
  if (!isSupported(registration)) throw new PushdError("push_unsupported", "this browser has no Web Push here; on iOS, add the site to the Home Screen", 400);
  const browser = new BrowserSubscription(registration, JSON.stringify(list));
  // The prompt needs the click's user activation, which expires, and the previous user's messages must stop even if the rest fails.
  const [permission] = await Promise.all([Notification.permission === "default" ? Notification.requestPermission() : Notification.permission, browser.claim()]);
  if (permission !== "granted") throw denial(permission);

  const { public_key: key } = await (await client.request("/v1/webpush", { tries: MAX_ATTEMPTS })).json();
  await activation(registration);
  const { subscription, replaced } = await browser.subscribe(key);
  await removeDevices(client, replaced);

  const results = await Promise.allSettled(/** @type {string[]} */ (list).map((topic) => addDevice(client, topic, subscription)));
  const devices = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  if (!browser.remember(subscription, devices)) {
    await removeDevices(client, devices);
    throw supersession();
  }
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return devices;
}

/**
 * Ends this browser's push subscription; call it at logout. It also removes the devices, but succeeds without that when pushd is
 * unreachable or the token has expired: pushd removes a device once its push service reports that the subscription has ended.
 * @param {Client} client @param {Registration} registration @returns {Promise<void>}
 */
export async function disablePush(client, registration) {
  disableArguments(arguments);
  if (!isSupported(registration)) return;
  const browser = new BrowserSubscription(registration, ""), removal = removeDevices(client, browser.forget());
  try {
    await browser.endUnrecorded(); // without the lock, whose holder may be waiting for the push service
  } finally {
    await removal;
  }
}

/** A registration's push subscription with its record, as one call sees them. */
class BrowserSubscription {
  /** @param {ServiceWorkerRegistration} registration @param {string} topics the call's sorted topics, as JSON */
  constructor(registration, topics) {
    this.manager = registration.pushManager;
    this.name = "pushd-push " + registration.scope; // of the record and of the lock
    this.topics = topics;
  }

  /** @returns {{topics?: string, key?: string, endpoint?: string, devices: Pick<Device, "topic"|"id">[]}} */
  read() {
    try {
      const record = JSON.parse(localStorage.getItem(this.name) ?? "");
      if (record.devices.every((/** @type {Device} */ { topic, id }) => topic && id)) return record;
    } catch {
      // The record is missing or damaged.
    }
    return { devices: [] };
  }

  /** @param {Omit<ReturnType<BrowserSubscription["read"]>, "topics">} record */
  write(record) { localStorage.setItem(this.name, JSON.stringify({ ...record, topics: this.topics })); }

  /** Deletes the record, and returns its devices. */
  forget() {
    const { devices } = this.read();
    localStorage.removeItem(this.name);
    return devices;
  }

  /** Records this call's topics, which supersedes the calls with others, and ends a subscription that was created for others. */
  async claim() {
    try {
      if (this.read().topics !== this.topics) this.write({ devices: this.forget() }); // throws if the storage is full
    } finally {
      await navigator.locks.request(this.name, () => this.endUnrecorded());
    }
  }

  /** Returns the subscription if the record names it, and ends it otherwise. */
  async endUnrecorded() {
    const subscription = await this.manager.getSubscription().catch(throwBrowserError);
    if (!subscription || subscription.endpoint === this.read().endpoint) return subscription;
    await subscription.unsubscribe().catch(throwBrowserError);
    return null;
  }

  /**
   * Returns the subscription for a key. If it is new, replaced has the devices of the previous one.
   * @param {string} key @returns {Promise<{subscription: PushSubscription, replaced: Pick<Device, "topic"|"id">[]}>}
   */
  async subscribe(key) {
    return navigator.locks.request(this.name, async () => {
      const { topics, devices, key: previousKey } = this.read();
      if (topics !== this.topics) throw supersession();
      if (previousKey !== key) this.write({ devices });
      const kept = await this.endUnrecorded();
      if (kept && this.read().topics === this.topics) return { subscription: kept, replaced: [] };

      const applicationServerKey = Uint8Array.from(atob(key.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
      const subscription = await this.manager.subscribe({ userVisibleOnly: true, applicationServerKey }).catch(throwBrowserError);
      if (this.read().topics !== this.topics) {
        await this.endUnrecorded();
        throw supersession();
      }
      this.write({ key, endpoint: subscription.endpoint, devices: [] });
      return { subscription, replaced: devices };
    });
  }

  /** Adds devices to the record; false if it no longer names their subscription. @param {PushSubscription} subscription @param {Device[]} devices */
  remember(subscription, devices) {
    const record = this.read();
    if (record.endpoint !== subscription.endpoint) return false;
    const byTopic = new Map([...record.devices, ...devices].map(({ topic, id }) => [topic, { topic, id }]));
    this.write({ ...record, devices: [...byTopic.values()] });
    return true;
  }
}

/** @param {ServiceWorkerRegistration} registration */
function isSupported(registration) { return !!(registration.pushManager && globalThis.Notification && globalThis.localStorage && globalThis.navigator?.locks); }

/** register() resolves before the worker is active, which subscribe() requires. @param {ServiceWorkerRegistration} registration */
async function activation(registration) {
  while (!registration.active) {
    const worker = registration.installing ?? registration.waiting;
    if (!worker || worker.state === "redundant") throw new PushdError("push_unsupported", "the service worker was unregistered, or its installation failed", 400);
    await new Promise((resolve) => worker.addEventListener("statechange", resolve, { once: true }));
  }
}

/** @param {string} topic */
function devicesPath(topic) { return `/v1/topics/${encodeURIComponent(topic)}/devices`; }

/** @param {Client} client @param {string} topic @param {PushSubscription} subscription @returns {Promise<Device>} */
async function addDevice(client, topic, subscription) {
  try {
    const response = await client.request(devicesPath(topic), { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(subscription), tries: MAX_ATTEMPTS });
    return { topic, ...await response.json() };
  } catch (err) {
    if (!(err instanceof PushdError)) throw err;
    // An endpoint is a credential, and a proxy may quote the request.
    throw new PushdError(err.code, `register a device for ${topic}: ${err.message.replaceAll(subscription.endpoint, "(endpoint)")}`, err.status, err.retryAfterMs);
  }
}

/**
 * Removes the devices of an ended subscription, if the token may: they can be another user's. The time limit includes getToken.
 * @param {Client} client @param {Pick<Device, "topic"|"id">[]} devices @returns {Promise<void>}
 */
function removeDevices(client, devices) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, REMOVAL_MS);
    Promise.allSettled(devices.map(({ topic, id }) => client.request(`${devicesPath(topic)}/${encodeURIComponent(id)}`, { method: "DELETE", tries: 2 }))).then(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/** @param {string} permission */
function denial(permission) {
  const reason = permission === "denied" ? "notifications are blocked for this site in the browser's settings" : "the user has not allowed notifications; call enablePush during a click";
  return new PushdError("push_denied", reason, 403);
}

function supersession() { return new PushdError("push_superseded", "a later call of enablePush or disablePush has replaced this one", 409); }

/** @param {Error} err from the PushManager or a subscription @returns {never} */
function throwBrowserError(err) {
  if (err.name === "NotAllowedError") throw denial("denied");
  throw new PushdError("push_failed", `the browser's push service failed: ${err.message.replace(/https?:\/\/\S+/g, "(endpoint)")}`);
}
