// Checks the React hooks in a browser, under StrictMode.
import { Client } from "@pushd/client";
import { useConnectionState, useEvents, useLiveState, usePresence } from "@pushd/client/react";
import { StrictMode, createElement } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";

async function becomes(read, want) {
  for (const start = Date.now(); JSON.stringify(read()) !== JSON.stringify(want); await new Promise((resolve) => setTimeout(resolve, 10))) {
    if (Date.now() - start > 30000) throw new Error(`${read}: got ${JSON.stringify(read())}, want ${JSON.stringify(want)}`);
  }
}

/** Mounts a component that calls a hook. */
function mount(useHook, props) {
  const root = createRoot(document.createElement("div")), results = [];
  const Probe = (given) => void results.push(useHook(given));
  const render = (next) => flushSync(() => root.render(createElement(StrictMode, {}, createElement(Probe, next))));
  render(props);
  return { render, results, unmount: () => root.unmount(), get last() { return results.at(-1); } };
}

export async function check(url, token) {
  const client = new Client({ url, token }), subscribe = client.subscribe.bind(client), data = ({ last }) => last.events.map((event) => event.data);
  let subscribes = 0;
  client.subscribe = (...args) => (subscribes++, subscribe(...args));
  await client.publish("hooks.a", 0);

  const banner = mount(() => useConnectionState(client));
  const useList = ({ topic, onEvent }) => useEvents(client, [topic], { after: "earliest", types: ["**"], limit: 3, onEvent });
  const first = mount(useList, { topic: "hooks.a" }), second = mount(useList, { topic: "hooks.a" });
  await becomes(() => [data(first), data(second), banner.last], [[0], [0], "open"]);

  const before = subscribes, heard = [];
  first.render({ topic: "hooks.a", onEvent: (event) => heard.push(event.data) });
  second.unmount();
  for (const n of [1, 2, 3]) await client.publish("hooks.a", n);
  await becomes(() => [data(first), heard, subscribes], [[1, 2, 3], [1, 2, 3], before]);

  first.results.length = 0;
  first.render({ topic: "hooks.b" });
  await becomes(() => [first.last.state, first.results.some(({ events }) => events.length)], ["open", false]);
  await becomes(() => [...new Set(banner.results)], ["closed", "connecting", "open"]);

  const refused = mount(() => useEvents(client, "a..b", { onError() {} })), idle = mount(() => useEvents(client, null));
  await becomes(() => [refused.last.error?.code, idle.last.state], ["bad_topic", "closed"]);

  const useRoom = ({ card }) => usePresence(client, "hooks.room", { status: { card } }), statuses = ({ last }) => last.members.map((member) => member.status);
  const room = mount(useRoom, { card: 1 }), twin = mount(useRoom, { card: 1 });
  await becomes(() => [statuses(room), statuses(twin)], [[{ card: 1 }], [{ card: 1 }]]);
  const joined = subscribes;
  twin.unmount();
  room.render({ card: 2 });
  await becomes(() => [statuses(room), subscribes], [[{ card: 2 }], joined]);

  let loads = 0;
  const live = mount(({ step }) => useLiveState(client, "hooks.b", { load: () => 100 * ++loads, reduce: (sum) => sum + step }), { step: 1 });
  await becomes(() => live.last.state, 100);
  live.render({ step: 2 });
  await client.publish("hooks.b", "private");
  await becomes(() => [live.last.state, data(first)], [102, ["private"]]);
  live.last.reload();
  await becomes(() => live.last.state, 200);

  client.close();
  await becomes(() => [live.last.state, data(first), room.last.count, banner.last], [undefined, [], 0, "closed"]);
  return "ok";
}
