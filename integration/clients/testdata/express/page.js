// The scenarios that a page of site.mjs runs. Each takes the URL of a node, and throws if it fails.
import { Client } from "/push/pushd.js";

const TRANSPORTS = ["ws", "sse", "longpoll", "poll"];

/** @param {() => unknown} ready @param {() => unknown} describe what the failure shows */
async function until(ready, describe) {
  for (const start = Date.now(); !ready(); await new Promise((resolve) => setTimeout(resolve, 5))) {
    if (Date.now() - start > 20000) throw new Error(`timed out: ${ready}: ${JSON.stringify(describe())}`);
  }
}

/** @param {string} path */
async function post(path) {
  const response = await fetch(path, { method: "POST" });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
}

/** The getToken of the guide's page for notifications. @param {string} session */
const tokenOf = (session) => async () => {
  const response = await fetch("/push-token/" + session, { cache: "no-store" });
  if (!response.ok) throw new Error(`token request failed: ${response.status}`);
  return response.text();
};

/** Subscribes, and records what the subscription is told. @param {Client} client @param {string} topic @param {string} via */
function watch(client, topic, via) {
  const seen = { topic, events: [], errors: [] };
  const onError = ({ code, temporary, message }) => seen.errors.push({ code, temporary, message, banner: client.connectionState });
  client.subscribe(topic, { via, pollMs: 50, onEvent: ({ data }) => seen.events.push(data), onError });
  return seen;
}

/** Ends the page's token while the endpoint misbehaves. @param {string} url @param {string} via @param {string} mode @param {RegExp} cause */
async function recover(url, via, mode, cause) {
  const name = `${via}-${mode}`, client = new Client({ url, getToken: tokenOf(name), pingMs: 500, timeoutMs: 2000 }), seen = watch(client, name, via);
  const reported = ({ code, temporary, message, banner }) => code === "no_token" && temporary && cause.test(message) && banner === "reconnecting";
  await until(() => client.state === "open", () => seen);
  await post(`/control/${name}?mode=${mode}`);
  await post(`/publish/${name}?data=meanwhile`);
  await until(() => seen.errors.some(reported), () => seen);
  await post(`/control/${name}?mode=works`);
  await post(`/publish/${name}?data=afterwards`);
  await until(() => seen.events.join() === "meanwhile,afterwards" && client.connectionState === "open", () => seen);
  client.close();
}

globalThis.scenarios = {
  /** The first subscription opens a connection, and the others join it. */
  order: (url) => Promise.all(TRANSPORTS.map(async (via) => {
    const client = new Client({ url, getToken: tokenOf("order"), timeoutMs: 30000 });
    for (let n = 0; n < 3; n++) {
      const seen = watch(client, `order.${via}.${n}`, via);
      await client.publish(seen.topic, "hello");
      await until(() => seen.events.join() === "hello", () => seen);
    }
    client.close();
  })),

  hang: (url) => Promise.all(TRANSPORTS.map((via) => recover(url, via, "hold", /timed out/))),

  login: (url) => Promise.all(TRANSPORTS.map(async (via) => {
    for (const form of ["small", "large", "line"]) await recover(url, via, form, /web page/);
  })),

  async compression() {
    const source = new EventSource("/push/v1/topics/scores.a/events"), seen = [];
    source.onmessage = ({ data }) => seen.push(data);
    const client = new Client({ url: "/push", timeoutMs: 60000 }), shared = ["scores.a", "scores.*"].map((topic) => watch(client, topic, "sse"));
    await until(() => source.readyState === EventSource.OPEN && client.state === "open", () => [source.readyState, shared]);
    await post(`/publish/scores.a?data=${"x".repeat(2000)}`);
    await until(() => seen.length && shared.every(({ events }) => events.length), () => [seen, shared]);
    source.close();
    client.close();
    const poll = await fetch("/push/v1/topics/scores.a/events?after=earliest");
    if (!poll.headers.has("Content-Encoding")) throw new Error("a poll is not compressed");
  },
};
document.body.append("ready");
