// Measures a page that loads a stored stream with useStream.
import { Client } from "@pushd/client";
import { useStream } from "@pushd/client/react";
import { createElement as h } from "react";
import { mount, publishAll, range, unmountAll, until } from "./page.js";

/** Returns the renders and the time of a reload. @param {string} url @param {string} topic @param {string} text */
async function reload(url, topic, text) {
  const client = new Client({ url }), began = performance.now();
  let renders = 0;
  const view = mount(h(() => {
    renders++;
    return useStream(client, topic).text;
  }));
  await until(() => view.textContent.length === text.length);
  const ms = performance.now() - began;
  unmountAll();
  client.close();
  return { renders, ms };
}

/** Returns the most renders and the median time per chunk of five reloads, as JSON. @param {string} url @param {number} chunks */
export async function measure(url, chunks) {
  const client = new Client({ url }), topic = "streams." + crypto.randomUUID(), words = range(chunks).map((i) => `word${i % 1000} `), reloads = [];
  await client.publish(topic, "restart", { type: "start" });
  await publishAll(client, topic, words);
  while (reloads.length < 5) reloads.push(await reload(url, topic, words.join("")));
  return JSON.stringify({
    [`renders-at-${chunks}`]: Math.max(...reloads.map(({ renders }) => renders)),
    [`µs/chunk-at-${chunks}`]: 1000 * reloads.map(({ ms }) => ms).sort((a, b) => a - b)[2] / chunks,
  });
}
