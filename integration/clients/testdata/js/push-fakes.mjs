// A browser profile and a node, as far as the Web Push module uses them.
import { Client } from "@pushd/client";

export const keyOf = (byte) => Buffer.alloc(65, byte).toString("base64url");

/** Holds the calls of a method until release(). reached resolves at the first one. */
export function hold(object, method) {
  const original = object[method];
  let reach, release;
  const reached = new Promise((resolve) => (reach = resolve)), released = new Promise((resolve) => (release = resolve));
  object[method] = async (...args) => {
    reach();
    await released;
    return original.apply(object, args);
  };
  return { reached, release };
}

/** Installs the globals of a new profile. Its calls of the module stand for any of its tabs. */
export class FakeBrowser {
  subscription = null;
  subscriptions = 0;
  prompts = 0;
  choice = "granted";
  storage = new Map();

  constructor(permission = "granted") {
    let lock = Promise.resolve();
    const globals = {
      Notification: { permission, requestPermission: async () => (this.prompts++, Notification.permission = await this.choice) },
      localStorage: { getItem: (name) => this.storage.get(name) ?? null, setItem: (name, text) => this.storage.set(name, text), removeItem: (name) => this.storage.delete(name) },
      navigator: { locks: { request: (_, run) => lock = lock.catch(() => {}).then(run) } },
    };
    for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value, configurable: true });
    const pushManager = { getSubscription: async () => this.subscription, subscribe: async (options) => this.subscribe(options) };
    this.registration = { scope: "https://app.example/", active: {}, unregister() {}, pushManager };
  }

  subscribe({ userVisibleOnly, applicationServerKey }) {
    const key = Buffer.from(applicationServerKey).toString("base64url");
    if (!userVisibleOnly || Notification.permission !== "granted") throw new DOMException("denied", "NotAllowedError");
    if (!this.registration.active) throw new DOMException("no active worker", "InvalidStateError");
    if (this.subscription && this.subscription.key !== key) throw new DOMException("a subscription has another key", "InvalidStateError");
    if (this.subscription) return this.subscription;
    const endpoint = "https://push.example/secret-" + ++this.subscriptions;
    const unsubscribe = async () => this.subscription?.endpoint === endpoint && !(this.subscription = null);
    return this.subscription = { key, endpoint, unsubscribe, toJSON: () => ({ endpoint, keys: { p256dh: "p", auth: "a" } }) };
  }
}

/** The device routes. A token is a user's name, and covers the topics that begin with it. */
export class FakeNode {
  key = keyOf(0xfb); // its text has - and _
  devices = [];
  requests = [];
  fault = () => undefined; // may return a response, or throw

  client(user, options = { token: user }) { return new Client({ url: "http://node.example", fetch: (url, init) => this.serve(new URL(url).pathname, init), ...options }); }

  /** The topics whose events reach a browser. */
  reaching({ subscription }) { return this.devices.filter(({ endpoint }) => endpoint === subscription?.endpoint).map(({ topic }) => topic).sort(); }

  async serve(path, init) {
    const { method = "GET", body } = init, [, , , escaped, , id] = path.split("/");
    this.requests.push(method);
    const fault = await this.fault(method, path, body);
    if (fault) return fault;
    if (path === "/v1/webpush") return Response.json({ public_key: this.key });
    const topic = decodeURIComponent(escaped), user = init.headers.Authorization.slice("Bearer ".length);
    if (!topic.startsWith(user)) return problem(403, "forbidden");
    return method === "POST" ? this.add(topic, JSON.parse(body).endpoint) : this.remove(topic, id);
  }

  add(topic, endpoint) {
    const id = "d" + endpoint.split("-")[1];
    this.remove(topic, id);
    this.devices.push({ topic, id, endpoint });
    return Response.json({ id, service: "push.example" });
  }

  remove(topic, id) {
    this.devices = this.devices.filter((device) => device.topic !== topic || device.id !== id);
    return new Response(null, { status: 204 });
  }
}

export const problem = (status, code, detail = code) => Response.json({ code, detail }, { status });
export const offline = () => { throw new TypeError("fetch failed"); };
