// The receivers of a page: the React hooks, and pusher-js with the recovery add-on.
import { recover } from "@pushd/client/pusher-recovery";
import { useConnectionState, useEvents, useLiveState, usePresence, useStream } from "@pushd/client/react";
import Pusher from "pusher-js";
import { Activity, Component, createElement as h, useEffect, useLayoutEffect, useRef, useState } from "react";
import { createRoot } from "react-dom/client";
import { Planned, aborted, liveOptions, serve } from "./app.mjs";
import { show, streamOptions, takeTokensInEffect } from "./streams.mjs";

const KEPT = 1000; // events of useEvents

/** The handler of useEvents. A new component continues from the cursor of the last event. */
function handle(app, event) {
  app.cursor = event.cursor;
  return event.end || app.handle(event);
}

function Events({ app, before, options }) {
  const { events } = useEvents(app.client, app.cell.topic, { ...options, limit: KEPT, onEvent: (event) => handle(app, event) });
  const dropped = events.length < KEPT ? before : app.text.slice(0, app.text.indexOf(events[0].data));
  return h(Answer, { app, text: dropped + events.map((event) => (event.end ? "" : event.data)).join("") });
}

function Live({ app, live }) {
  const { state, status, error } = useLiveState(app.client, app.cell.topic, live);
  useEffect(() => void (status === "closed" && error && app.fail(error)), [app, status, error]);
  return h(Answer, { app, text: state?.text ?? "" });
}

function Stream({ app }) {
  const snapshot = useStream(app.client, app.cell.topic, streamOptions(app));
  useEffect(() => takeTokensInEffect(app, snapshot), [app, snapshot]);
  return h(Answer, { app, text: snapshot.text });
}

/** Reports every render that is committed. */
function StreamedAnswer({ app }) {
  const paragraph = useRef(), snapshot = useStream(app.client, app.cell.topic, streamOptions(app));
  useLayoutEffect(() => show(app, { ...snapshot, text: paragraph.current.textContent }));
  return h("p", { ref: paragraph }, snapshot.text);
}

/** Keeps its own state, and tells a room how far it has read. It shows its text while that room and the connection are current. */
function Reading({ app, before, options }) {
  const [text, setText] = useState(before);
  const onEvent = (event) => {
    if (!event.end) setText((text) => text + event.data);
    return handle(app, event);
  };
  useEvents(app.client, app.cell.topic, { ...options, onEvent });
  const { members } = usePresence(app.client, `room.${app.id}`, { status: text.endsWith(app.cell.last) ? "done" : Math.floor(text.length / 1000) });
  const current = useConnectionState(app.client) === "open" && members[0]?.status === "done";
  return h(Answer, { app, text: current ? text : "" });
}

/** Like many components, it has an effect that sets state. Its sibling fails whenever the handler has. */
function Answer({ app, text }) {
  const paragraph = useRef(), [length, setLength] = useState(0);
  useEffect(() => setLength(text.length), [text]);
  useEffect(() => {
    if (text.endsWith(app.cell.last)) app.report({ shown: paragraph.current.textContent });
  }, [app, text]);
  const left = Object.keys(app.cell.marks).length;
  return h("div", { title: length }, h("p", { ref: paragraph }, text), app.cell.action === "throw" && h(Boundary, { key: left }, h(Failing)));
}

function Failing() { throw new Planned("a component has failed"); }

class Boundary extends Component {
  state = { failed: false };
  static getDerivedStateFromError() { return { failed: true }; }
  render() { return this.state.failed ? null : this.props.children; }
}

function Tab({ app, children }) {
  const [hiddenMs, setHiddenMs] = useState();
  useEffect(() => {
    app.hide = setHiddenMs;
    if (hiddenMs === undefined) return undefined;
    app.report({ acted: true });
    const timer = setTimeout(() => setHiddenMs(undefined), hiddenMs);
    return () => clearTimeout(timer);
  }, [app, hiddenMs]);
  return h(Activity, { mode: hiddenMs === undefined ? "visible" : "hidden" }, children);
}

const mounted = (component) => async (app, signal) => {
  if (component !== Live || app.cell.gap) await app.ready(); // otherwise its load does that
  if (signal.aborted) return;
  const root = createRoot(document.createElement("div"));
  root.render(h(Tab, { app }, h(component, { app, before: app.text, options: app.options, live: liveOptions(app) })));
  signal.addEventListener("abort", () => root.unmount());
  await aborted(signal);
  if (app.finished && component !== Live && component !== Stream && app.uncaught) throw new Error(`onError has missed ${app.uncaught} failures of onEvent`);
};

async function streamedAnswer(app, signal) {
  const root = createRoot(document.createElement("div"));
  root.render(h(StreamedAnswer, { app }));
  signal.addEventListener("abort", () => root.unmount());
  await aborted(signal);
}

/** Opens the page of a recipe, which posts its reports. */
async function frame(app, signal) {
  const element = Object.assign(document.createElement("iframe"), { src: app.cell.page });
  addEventListener("message", ({ source, data }) => source === element.contentWindow && app.report(data), { signal });
  document.documentElement.append(element);
  await aborted(signal);
  element.remove();
}

/** Leaving disconnects, because unsubscribing forgets the position. A backlog is what was published while it was disconnected. */
async function pusher(app, signal) {
  app.pusher ??= await subscribeWithPusher(app);
  if (app.cell.backlog) app.pusher.disconnect();
  await app.ready();
  app.pusher.connect();
  signal.addEventListener("abort", () => app.pusher.disconnect());
  await aborted(signal);
}

async function subscribeWithPusher(app) {
  const [wsHost, wsPort] = app.cell.balancer.split(":");
  const client = recover(new Pusher("key", { cluster: "none", wsHost, wsPort, wssPort: wsPort, forceTLS: false, enableStats: false, enabledTransports: ["ws"] }));
  const channel = client.subscribe(app.cell.topic.split(".").at(-1));
  channel.bind("pusher:gap", app.onGap);
  channel.bind("token", (token) => {
    app.got(token);
    app.act(token, true);
  });
  await new Promise((resolve) => channel.bind("pusher:subscription_succeeded", resolve));
  return client;
}

// A browser opens six connections per host, so each cell has its own name for the loopback address.
const clientOptions = (cell, id) => ({ url: cell.urls.map((url) => url.replace("127.0.0.1", `cell${id}.localhost`)), keepStreams: true });
const receivers = {
  useEvents: mounted(Events), useLiveState: mounted(Live), usePresence: mounted(Reading), useStream: mounted(Stream), pusher,
  "useStream answer": streamedAnswer, frame,
};
const orders = new WebSocket(location.href.replace("http", "ws") + "/orders");
const take = serve(receivers, (report) => orders.send(JSON.stringify(report)), clientOptions);
orders.onmessage = ({ data }) => take(JSON.parse(data));
addEventListener("error", (event) => console.error(event.error));
addEventListener("unhandledrejection", (event) => console.error(event.reason));
