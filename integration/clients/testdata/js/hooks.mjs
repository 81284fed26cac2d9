// Checks in a browser that hooks idle, keep their place and detect unstable arguments.
import { Client } from "@pushd/client";
import { preload } from "@pushd/client/live-state";
import { useConnectionState, useEvents, useLiveState, usePresence, useStream } from "@pushd/client/react";
import { Activity, StrictMode, createElement, useState } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";

const warnings = [], roots = [];
console.warn = (text) => warnings.push(text);

async function becomes(read, want) {
  for (const start = Date.now(); JSON.stringify(read()) !== JSON.stringify(want); await new Promise((resolve) => setTimeout(resolve, 5))) {
    if (Date.now() - start > 15000) throw new Error(`${read}: got ${JSON.stringify(read())}, want ${JSON.stringify(want)}`);
  }
}

/** Mounts a component that calls a hook. The prop hidden hides it. */
function mount(useHook, props = {}) {
  const root = createRoot(document.createElement("div")), results = [];
  const Probe = (given) => void results.push(useHook(given));
  const render = (change) => flushSync(() => {
    props = { ...props, ...change };
    root.render(createElement(StrictMode, {}, createElement(Activity, { mode: props.hidden ? "hidden" : "visible" }, createElement(Probe, props))));
  });
  roots.push(root);
  render();
  return { render, results, get last() { return results.at(-1); } };
}

const data = ({ last }) => last.events.map((event) => event.data).join("");
const append = (text, event) => text + event.data;

const scenarios = {
  async "hooks idle without a client, and while they are not enabled"(client, topic) {
    const all = mount(({ of, enabled }) => [
      useConnectionState(of), useEvents(of, topic, { enabled }).state, usePresence(of, topic, { member: "ann", enabled }).count,
      useLiveState(of, topic, { enabled, load: () => "", reduce: append }).status, useEvents(of, [undefined]).state,
    ], { of: null });
    mount(() => useLiveState(client, [], {}));
    for (const [props, active] of [[{}, false], [{ of: client, enabled: false }, false], [{ enabled: null }, false], [{ enabled: true }, true], [{ of: undefined }, false]]) {
      all.render(props);
      await becomes(() => [all.last, client.subscriptions.size], active ? [["open", "open", 1, "live", "closed"], 3] : [["closed", "closed", 0, "closed", "closed"], 0]);
    }
  },

  async "hidden hooks continue from their cursor"(client, topic) {
    let loads = 0;
    const views = ["ws", "sse", "longpoll", "poll"].flatMap((via) => [undefined, "earliest"].map((after) => {
      const heard = [];
      return Object.assign(mount(() => useEvents(client, topic, { via, after, pollMs: 50, limit: 9, onEvent: (event) => heard.push(event.data) })), { heard });
    }));
    const live = mount(() => useLiveState(client, topic, { load: () => String(++loads), reduce: append }));
    const hide = (hidden) => [...views, live].forEach((view) => view.render({ hidden }));
    const shows = (text) => becomes(() => [views.map((view) => [data(view), view.heard.join("")]), live.last.state], [views.map(() => [text, text]), "1" + text]);
    await becomes(() => [client.state, live.last.status], ["open", "live"]);
    for (const [whileVisible, whileHidden, before] of [["", "A", ""], ["BC", "D", "A"]]) {
      for (const letter of whileVisible) await client.publish(topic, letter);
      await shows(before + whileVisible);
      hide(true);
      await becomes(() => client.state, "closed");
      await client.publish(topic, whileHidden);
      hide(false);
    }
    await client.publish(topic, "E");
    await shows("ABCDE");

    hide(true);
    client.close();
    hide(false);
    await becomes(() => [client.state, views.map(data), live.last.state], ["open", views.map((_, i) => (i % 2 ? "ABCDE" : "")), "2"]);
  },

  async "an event is not repeated if its handler was still running"(client, topic) {
    const heard = [], view = mount(() => useEvents(client, topic, { after: "earliest", onEvent: (event) => heard.push(event.data) === 1 && new Promise(() => {}) }));
    await client.publish(topic, "A");
    await becomes(() => heard, ["A"]);
    view.render({ hidden: true });
    view.render({ hidden: false });
    await client.publish(topic, "B");
    await becomes(() => heard, ["A", "B"]);
  },

  async "a handler's temporary error is logged until there is an onError"(client, topic) {
    const { error } = console, seen = [], onEvent = ({ data }) => Promise.reject({ temporary: true, data });
    console.error = ({ data }) => seen.push("logged " + data);
    const view = mount(({ onError }) => useEvents(client, topic, { after: "earliest", onEvent, onError }));
    await client.publish(topic, "A");
    await becomes(() => seen, ["logged A"]).finally(() => { console.error = error; });
    view.render({ onError: ({ data }) => seen.push("told " + data) });
    await client.publish(topic, "B");
    await becomes(() => seen, ["logged A", "told B"]);
  },

  async "initial is used once, and only for its topics"(client, topic) {
    const initial = await preload(client, topic, () => "server");
    await client.publish(topic, "+1");
    const useLive = ({ of, name }) => useLiveState(of, name, { initial: { ...initial }, load: () => "loaded", reduce: append });
    const [moving, leaving] = [client, null].map((of) => mount(useLive, { of, name: topic }));
    await becomes(() => [moving.results[0].state, moving.last.state, leaving.last.state], ["server", "server+1", "server"]);
    leaving.render({ of: client });
    await becomes(() => leaving.last.state, "server+1");
    for (const [view, props, want] of [[moving, { name: topic + ".other" }, "loaded"], [leaving, { of: null }, undefined]]) {
      view.results.length = 0;
      view.render(props);
      await becomes(() => [view.last.state, view.results.some(({ state }) => state?.includes("server"))], [want, false]);
    }
  },

  async "an after that changes on every render is held"(client, topic) {
    let clock = Date.now() - 60000, subscribes = 0;
    const subscribe = client.subscribe.bind(client);
    client.subscribe = (...args) => (subscribes++, subscribe(...args));
    await client.publish(topic, "A");
    const view = mount(() => {
      const [, setLast] = useState();
      return useEvents(client, topic, { after: new Date(clock++), limit: 9, onEvent: setLast });
    });
    await becomes(() => [warnings.map((text) => /useEvents: after changes on every render/.test(text)), data(view)], [[true], "A"]);
    warnings.length = subscribes = 0;
    view.render();
    await client.publish(topic, "B");
    await becomes(() => [data(view), subscribes], ["AB", 0]);
  },

  async "other unstable arguments are named"(client, topic) {
    let n = 0;
    mount(() => useLiveState(new Client({ url: client.base }), topic, { load: () => 1, reduce: append }));
    mount(() => usePresence(client, topic, { member: "m" + n++ }));
    mount(() => usePresence(client, topic + ".status", { member: "ann", status: n++ }));
    await becomes(() => warnings.map((text) => text.split(" changes")[0]).sort(), ["pushd: useLiveState: client", "pushd: usePresence: member", "pushd: usePresence: status"]);
    warnings.length = 0;
  },

  async "useStream follows restarts, keeps its text while hidden, and starts over for another topic"(client, topic) {
    const restart = () => client.publish(topic, "restart", { type: "start" });
    const view = mount(({ name }) => useStream(client, name), { name: null }), shows = (want) => becomes(() => `${view.last.status}:${view.last.text}`, want);
    await becomes(() => [view.last.status, client.subscriptions.size], ["waiting", 0]);
    view.render({ name: topic });
    await restart();
    await client.publish(topic, "old");
    await shows("streaming:old");
    view.render({ hidden: true });
    await restart();
    view.render({ hidden: false });
    await shows("waiting:");
    await client.publish(topic, "new");
    await client.end(topic, "complete");
    await shows("complete:new");
    view.render({ hidden: true });
    await client.request("/v1/topics/" + topic, { method: "DELETE" });
    view.render({ hidden: false });
    await becomes(() => [view.last.status, view.last.text, client.subscriptions.size], ["complete", "new", 0]);
    view.results.length = 0;
    view.render({ name: topic + ".other" });
    await becomes(() => [view.results[0].status, view.results[0].text], ["waiting", ""]);
  },

  async "arguments that the application changes are not unstable"(client, topic) {
    for (const letter of "ABCDE") await client.publish(topic, letter);
    const view = mount(({ n }) => useEvents(client, topic, { after: -n }), { n: 5 });
    for (let n = 5; n > 0; n--) {
      view.render({ n });
      await becomes(() => data(view), "ABCDE".slice(-n));
    }
    const heard = [], following = mount(() => {
      const [after, setAfter] = useState("earliest");
      return useEvents(client, topic, { after, limit: 9, onEvent: (event) => (heard.push(event.data), setAfter(event.cursor)) });
    });
    await becomes(() => [heard.join(""), following.last.state], ["ABCDE", "open"]);
  },
};

export const names = () => Object.keys(scenarios).join("\n");

export async function check(name, url) {
  const client = new Client({ url });
  try {
    await scenarios[name](client, "t" + Object.keys(scenarios).indexOf(name));
    return warnings.splice(0).join("\n");
  } finally {
    for (const root of roots.splice(0)) root.unmount();
    client.close();
  }
}
