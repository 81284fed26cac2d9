// Checks in a browser that the hooks take bursts of events in a few renders, and lose none.
import { Client } from "@pushd/client";
import { useEvents, useLiveState } from "@pushd/client/react";
import { Profiler, StrictMode, createElement as h, useEffect, useLayoutEffect, useState, useSyncExternalStore } from "react";
import { mount as mountRoot, pause, publishAll, range, unmountAll, until } from "./page.js";

const BURST = range(600), logged = [];

// React's development build warns after 50 commits in a row whose effects set state, even across tasks. Echo gets that
// warning with useState too, depending on how messages arrive. Two checks replace the warning: countCommit bounds the
// commits within a task, and commitsEnd finds a loop across tasks. The error that React throws has another text, and is logged.
const EFFECT_WARNING = "This can happen when a component calls setState inside useEffect";
console.error = (...what) => {
  const line = what.join(" ");
  if (!line.includes(EFFECT_WARNING)) logged.push(line);
};

const MAX_COMMITS_IN_TASK = 40; // above the 26 that the hooks reach with Echo, and below the 50 that React allows
const QUIET_POLLS = 5;
let commitsInTask = 0, pollsSinceCommit = 0;

function countCommit() {
  pollsSinceCommit = 0;
  if (commitsInTask === 0) nextMessage().then(() => { commitsInTask = 0; });
  commitsInTask++;
  if (commitsInTask > MAX_COMMITS_IN_TASK) logged.push("Maximum update depth exceeded within one task");
}

const commitsEnd = () => until(() => pollsSinceCommit++ >= QUIET_POLLS);

const mount = (element) => mountRoot(h(Profiler, { id: "page", onRender: countCommit }, element));

function same(got, want) {
  if (JSON.stringify(got) !== JSON.stringify(want)) throw new Error(`got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
}

/** Shows a value through an effect that sets state, which leaves an update pending after each render. */
function Echo({ value, useAnyEffect = useEffect }) {
  const [shown, setShown] = useState();
  useAnyEffect(() => setShown(value), [value]);
  return shown;
}

function Last({ client, topic, useAnyEffect, ...options }) {
  const { events } = useEvents(client, topic, { after: "earliest", limit: 1000, ...options });
  return h(Echo, { value: events.at(-1)?.data, useAnyEffect });
}

const scenarios = {
  async "a backlog reaches onEvent and the page on every transport"(client, topic) {
    await publishAll(client, topic, BURST);
    for (const [via, useAnyEffect] of [["ws", useEffect], ["ws", useLayoutEffect], ["sse"], ["longpoll"], ["poll"]]) {
      const heard = [], view = mount(h(StrictMode, {}, h(Last, { client, topic, via, useAnyEffect, onEvent: ({ data }) => heard.push(data) })));
      await until(() => view.textContent === "599");
      same(heard, BURST);
    }
  },

  async "a handler that waits without leaving its task causes no error"(client, topic) {
    await publishAll(client, topic, BURST);
    async function onEvent() {
      for (let turn = 0; turn < 200; turn++) await undefined;
    }
    const view = mount(h(Last, { client, topic, onEvent }));
    await until(() => view.textContent === "599");
  },

  async "a page of events takes a few renders"(client, topic) {
    await publishAll(client, topic, BURST);
    let renders = 0;
    const view = mount(h(() => {
      renders++;
      return useEvents(client, topic, { after: "earliest", limit: Infinity, via: "poll" }).events.length;
    }));
    await until(() => view.textContent === "600");
    if (renders >= 30) throw new Error(`got ${renders} renders, want fewer than 30`);
  },

  async "a batch reaches reduce and the page"(client, topic) {
    const reduced = [], view = mount(h(() => {
      const { state } = useLiveState(client, topic, { load: () => 0, reduce: (count, { data }) => (reduced.push(data), count + 1) });
      return h(Echo, { value: state });
    }));
    await until(() => view.textContent === "0");
    await publishAll(client, topic, BURST);
    await until(() => view.textContent === "600");
    same(reduced, BURST);
  },

  async "many hooks share the limit"(client, topic) {
    const view = mount(range(80).map((key) => h(() => {
      const { state } = useLiveState(client, topic, { load: () => "loaded", reduce: (_, { data }) => data });
      return h(Echo, { value: state });
    }, { key })));
    await until(() => view.textContent === "loaded".repeat(80));
    await publishAll(client, topic, [...range(20), "."]);
    await until(() => view.textContent === ".".repeat(80));
  },

  async "another component's error costs no event"(client, topic) {
    await publishAll(client, topic, BURST);
    const heard = [], listeners = new Set(), subscribe = (listener) => (listeners.add(listener), () => listeners.delete(listener));
    const Counter = () => h(Echo, { value: useSyncExternalStore(subscribe, () => heard.length) }); // exceeds React's update depth
    function onEvent({ data }) {
      heard.push(data);
      listeners.forEach((listener) => listener());
    }
    const view = mount([h(Last, { key: 1, client, topic, onEvent }), h(Counter, { key: 2 })]);
    await until(() => view.textContent.startsWith("599"));
    same(heard, BURST);
    await commitsEnd();
    same(logged.splice(0).filter((line) => !line.includes("Maximum update depth")), []);
  },

  async "closing the client in a burst clears the data"(client, topic) {
    await publishAll(client, topic, BURST);
    const view = mount(h(() => {
      const { events, state } = useEvents(client, topic, { after: "earliest", limit: 1000, onEvent: ({ data }) => data === 300 && client.close() });
      return `${state} ${events.length}`;
    }));
    await until(() => view.textContent === "closed 0");
  },

  async "single changes of many hooks are shown within their task"(client, topic) {
    const updates = [], view = mount(range(10).map((key) => h(() => {
      const { state, update } = useLiveState(client, topic, { load: () => "-", reduce: (state) => state });
      updates[key] = update;
      return state;
    }, { key })));
    await until(() => view.textContent === "-".repeat(10));
    for (const n of range(20)) {
      await nextTask();
      for (const update of updates) update(() => n);
      await Promise.resolve();
      same(view.textContent, String(n).repeat(10));
    }
  },
};

/** Follows the messages that were posted earlier, as a timer need not. */
async function nextTask() {
  await pause(0);
  await nextMessage();
}

async function nextMessage() {
  const { port1, port2 } = new MessageChannel();
  port2.postMessage(null);
  await new Promise((resolve) => { port1.onmessage = resolve; });
}

export const names = () => Object.keys(scenarios).join("\n");

/** Runs a scenario, and returns the errors that were logged. */
export async function check(name, url) {
  const client = new Client({ url });
  try {
    await scenarios[name](client, crypto.randomUUID());
    await commitsEnd();
    return [...new Set(logged)].join("\n");
  } finally {
    unmountAll();
    client.close();
    logged.length = 0;
  }
}
