// Measures the hooks in a browser. Each function returns one figure.
import { Client } from "@pushd/client";
import { useEvents, useLiveState } from "@pushd/client/react";
import { createElement as h, useLayoutEffect } from "react";
import Markdown from "react-markdown";
import { mount, pause, publishAll, range, unmountAll, until } from "./page.js";

const SAMPLES = 100;
const token = (i) => (i % 40 === 39 ? "end.\n\n" : i % 7 ? `word${i} ` : `**bold${i}** `);

/** The mean of the middle half. It ignores a busy machine's pauses, and is finer than the browser's clock. */
function middleMean(values) {
  const middle = values.toSorted((a, b) => a - b).slice(values.length / 4, -values.length / 4);
  return middle.reduce((sum, value) => sum + value) / middle.length;
}

const figures = {
  async renders(client, topic) {
    await publishAll(client, topic, range(600).map(token));
    let renders = 0;
    const view = mount(h(() => {
      renders++;
      return useEvents(client, topic, { after: "earliest", limit: 1000 }).events.length;
    }));
    await until(() => view.textContent === "600");
    return renders;
  },

  async "freeze-ms"(client, topic) {
    await publishAll(client, topic, range(1000).map(token));
    return longestFreeze(client, topic);
  },

  /** The tokens arrive while the page is open, at 1,000 per second. */
  async "live-freeze-ms"(client, topic) {
    const source = `onmessage = async ({ data: [url, events] }) => {
      for (let at = 0, start = Date.now(); at < events.length; at += 10) {
        await new Promise((resolve) => setTimeout(resolve, start + at - Date.now()));
        await fetch(url, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(events.slice(at, at + 10)) });
      }
    }`;
    const writer = new Worker(URL.createObjectURL(new Blob([source]))); // a frozen page does not slow it
    writer.postMessage([client.base + "/v1/events", range(1000).map((i) => ({ topic, data: token(i) }))]);
    return longestFreeze(client, topic).finally(() => writer.terminate());
  },

  "event-µs": (client, topic) => commitDelay(client, topic, () => client.publish(topic, 1)),
  "update-µs": (client, topic) => commitDelay(client, topic, (update, count) => update(count)),
};

/** The longest time between two runs of a 5 ms timer, until the page shows the last token as Markdown. */
async function longestFreeze(client, topic) {
  let longest = 0, last = performance.now();
  const view = mount(h(() => {
    const { events } = useEvents(client, topic, { after: "earliest", limit: Infinity });
    return h(Markdown, {}, events.map((event) => event.data).join(""));
  }));
  await until(() => {
    longest = Math.max(longest, performance.now() - last);
    last = performance.now();
    return view.textContent.includes("word998");
  });
  return longest;
}

/** The time from a single change of the state to its commit. */
async function commitDelay(client, topic, cause) {
  const delays = [];
  let changedAt, live;
  function count(n) {
    changedAt = performance.now();
    return n + 1;
  }
  mount(h(() => {
    live = useLiveState(client, topic, { load: () => 0, reduce: count });
    useLayoutEffect(() => {
      if (live.state) delays.push(1000 * (performance.now() - changedAt));
    }, [live.state]);
    return live.state;
  }));
  await until(() => live?.status === "live");
  for (const i of range(SAMPLES)) {
    await pause(5);
    await cause(live.update, count);
    await until(() => delays.length > i);
  }
  return middleMean(delays);
}

export const names = () => Object.keys(figures).join("\n");

export async function measure(name, url) {
  const client = new Client({ url });
  try {
    return String(await figures[name](client, crypto.randomUUID()));
  } finally {
    unmountAll();
    client.close();
  }
}
