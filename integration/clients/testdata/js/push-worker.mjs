import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { buildSync } from "esbuild";

const source = readFileSync("node_modules/@pushd/client/push-worker.js", "utf8"), scope = "https://app.example/shop/";

/** Runs a classic script as a service worker whose application has windows at some URLs. */
function startWorker(windows = [], script = source) {
  const listeners = {}, shown = [], actions = [];
  const showNotification = async (title, options) => {
    if (options.renotify && !options.tag) throw new TypeError("renotify needs a tag");
    shown.push(JSON.parse(JSON.stringify({ title, ...options })));
  };
  const matchAll = async ({ includeUncontrolled }) => (includeUncontrolled ? windows : []).map((url) => ({
    url,
    focus: async () => (url.endsWith("closed") ? Promise.reject(new TypeError("closed")) : actions.push("focus " + url)),
  }));
  runInNewContext(script, {
    URL,
    console: { warn() {} },
    location: new URL("sw.js", scope),
    registration: { scope, showNotification },
    clients: { matchAll, openWindow: async (url) => actions.push("open " + url) },
    addEventListener: (type, listener) => (listeners[type] = listener),
  });
  const dispatch = (type, event) => {
    let lifetime;
    listeners[type]({ ...event, waitUntil: (promise) => (lifetime = promise) });
    return lifetime;
  };
  return {
    async push(text) {
      await dispatch("push", { data: text === undefined ? null : { text: () => text } });
      assert.equal(shown.length, 1);
      return shown.pop();
    },
    async click(notification) {
      await dispatch("notificationclick", { notification: { ...notification, close: () => actions.push("close") } });
      return actions.splice(0).join(", ");
    },
  };
}

const full = { title: "<b>Zoë</b>", body: "b", icon: "i.png", badge: "b.png", image: "m.png", tag: "t", lang: "en", dir: "ltr", renotify: true, requireInteraction: true, silent: false, timestamp: 5 };
const title = "app.example";

for (const [payload, want] of [
  [JSON.stringify(full), full],
  ["plain text", { title, body: "plain text" }],
  ['"a JSON string"', { title, body: "a JSON string" }],
  ...["12345678901234567890", "null", "[1]", '{"title":', ""].map((body) => [body, { title, body }]),
  [undefined, { title, body: "" }],
  ...['{"text":"Order shipped"}', "{}", '{"title":" ","body":""}', '{"body":7}', '{"notification":"Hi"}', '{"notification":null}'].map((body) => [body, { title, body }]),
  [JSON.stringify({ web_push: 8030, notification: full }), full],
  ['{"title":null,"notification":{"title":"t","body":"b"}}', { title: "t", body: "b" }],
  ['{"title":"t","notification":{"title":"nested"}}', { title: "t" }],
  ['{"title":"t","options":{"body":"b"}}', { title: "t", body: "b" }],
  ['{"title":{},"body":"b","icon":7,"actions":1,"data":2}', { title, body: "b" }],
  ['{"title":"t","body":"b","renotify":true}', { title: "t", body: "b" }],
]) {
  test(`it shows a notification for ${payload}`, async () => {
    const { data, ...shown } = await startWorker().push(payload);
    assert.deepEqual(shown, want);
  });
}

for (const [url, windows, want] of [
  ["orders/7", [scope], `open ${scope}orders/7`],
  ["/orders/7", [scope, "https://app.example/orders/7"], "focus https://app.example/orders/7"],
  ["closed", [scope + "closed"], `open ${scope}closed`],
  ["http://other.example/", [scope], "open http://other.example/"],
  [undefined, ["https://app.example/blog", scope + "cart"], `focus ${scope}cart`],
  ...[undefined, "javascript:alert(1)", " JavaScript:alert(1)", "data:text/html,a", "file:///a", "blob:https://app.example/1", "http://", 7, {}].map((bad) => [bad, [], "open " + scope]),
]) {
  test(`a click on ${url} with the windows [${windows}]`, async () => {
    const worker = startWorker(windows);
    assert.equal(await worker.click(await worker.push(JSON.stringify({ url }))), "close, " + want);
  });
}

test("a click opens the link of other senders' forms, if it is a web URL", async () => {
  for (const [url, want] of [["a", scope + "a"], ["javascript:alert(1)", scope]]) {
    for (const link of [{ navigate: url }, { click_action: url }, { data: { url } }, { data: { onActionClick: { default: { url } } } }]) {
      const worker = startWorker(), payload = JSON.stringify({ notification: { title: "t", ...link }, data: { order: 7 } });
      assert.equal(await worker.click(await worker.push(payload)), "close, open " + want, payload);
    }
  }
});

test("it leaves the application's own notifications alone", async () => {
  for (const data of [null, "text", { url: "/a" }]) assert.equal(await startWorker().click({ data }), "");
});

test("it declares no global names", async () => {
  assert.equal((await startWorker([], "const worker = 1, show = 2, visit = 3;" + source).push("a")).body, "a");
});

test("a bundler keeps the import", async () => {
  const { outputFiles } = buildSync({ stdin: { contents: 'import "@pushd/client/push-worker";', resolveDir: "." }, bundle: true, write: false });
  assert.equal((await startWorker([], outputFiles[0].text).push("a")).body, "a");
});
