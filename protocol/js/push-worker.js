// A service worker that shows each Web Push message as a notification, and opens its URL on a click.
//
// It has no imports or exports, so both kinds of worker can load it: with importScripts, or with import.
// It does not handle pushsubscriptionchange, because registering needs the user's token: the next enablePush does that.

{
  const worker = /** @type {any} */ (globalThis); // the types of a worker's scope conflict with those of the DOM

  /** The payload's fields that are options of showNotification, with their types. */
  const optionTypes = {
    body: "string", icon: "string", badge: "string", image: "string", tag: "string", lang: "string", dir: "string",
    renotify: "boolean", requireInteraction: "boolean", silent: "boolean", timestamp: "number",
  };

  /** A JSON object has the fields; any other payload is the body. @param {string} text @returns {Record<string, unknown>} */
  const readPayload = (text) => {
    try {
      const value = JSON.parse(text);
      if (value && typeof value === "object" && !Array.isArray(value)) return value;
      return { body: typeof value === "string" ? value : text };
    } catch {
      return { body: text };
    }
  };

  /** Returns an absolute http or https URL, or "". @param {unknown} url */
  const webURL = (url) => {
    try {
      const { href } = new URL(/** @type {string} */ (url), worker.registration.scope);
      return typeof url === "string" && /^https?:/.test(href) ? href : "";
    } catch {
      return "";
    }
  };

  /** Every payload shows something, because Safari revokes a subscription whose messages do not. @param {string} text */
  const show = async (text) => {
    const payload = readPayload(text), data = { pushdURL: webURL(payload.url) };
    const title = typeof payload.title === "string" && payload.title || worker.location.hostname;
    const fields = Object.entries(optionTypes).filter(([name, type]) => typeof payload[name] === type);
    const options = Object.fromEntries(fields.map(([name]) => [name, payload[name]]));
    try {
      await worker.registration.showNotification(title, { ...options, data });
    } catch (err) {
      console.warn("pushd: showing the notification without its options:", err); // such as renotify without a tag
      await worker.registration.showNotification(title, { body: options.body, data });
    }
  };

  /** Focuses a window that shows the URL, or opens one. Without a URL, any window of the application will do. @param {string} url */
  const visit = async (url) => {
    const { scope } = worker.registration;
    /** @type {{url: string, focus: () => Promise<unknown>}[]} */
    const windows = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
    const match = windows.find((one) => (url ? one.url === url : one.url.startsWith(scope)));
    const focused = await match?.focus().catch(() => null); // it may have closed meanwhile
    if (!focused) await worker.clients.openWindow(url || scope);
  };

  worker.addEventListener("push", (/** @type {any} */ event) => event.waitUntil(show(event.data?.text() ?? "")));

  worker.addEventListener("notificationclick", (/** @type {any} */ event) => {
    const url = event.notification.data?.pushdURL;
    if (url === undefined) return; // the application's own notification
    event.notification.close();
    event.waitUntil(visit(url));
  });
}
