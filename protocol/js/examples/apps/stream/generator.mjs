// A local text generator, not a model: it combines fixed phrases. Replace it with your provider's stream.
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const length = 12000;
const phrases = [
  ["At dawn", "By noon", "After the storm", "Much later", "Without warning", "That evening"],
  ["the navigator", "an old ferry", "the crew", "a flock of terns", "the last boat"],
  ["circled", "sighted", "passed", "returned to", "waited near", "left"],
  ["the lighthouse.", "a quiet harbor.", "the northern reef.", "an unnamed island.", "the river mouth."],
];

/** @param {string} prompt @param {number} attempt */
function* words(prompt, attempt) {
  yield `${prompt}\n`;
  for (let sentence = 1; ; sentence++) {
    const choices = createHash("sha256").update(`${attempt} ${sentence} ${prompt}`).digest();
    for (const [i, list] of phrases.entries()) yield* list[choices[i] % list.length].split(" ").map((word) => `${word} `);
    if (sentence % 8 === 0) yield "\n";
  }
}

/** @typedef {{text?: string, tool?: string, query?: string}} Part */

/**
 * Yields a tool call, and then 12,000 tokens with a pause after every 200. Each attempt has its own text, as a model's would.
 * @param {{prompt: string, failure?: string}} job failure: "once" or "permanent" @param {number} attempt
 * @param {{signal?: AbortSignal, pauseMs?: number}} [options] @returns {AsyncGenerator<Part>}
 */
export async function* generate({ prompt, failure }, attempt, { signal, pauseMs = 200 } = {}) {
  yield { tool: "search", query: prompt };
  let count = 0;
  for (const text of words(prompt, attempt)) {
    yield { text };
    count++;
    if (count === length) return;
    if (count % 200 === 0) await sleep(pauseMs, undefined, { signal });
    if (count === 1000 && failure === "once" && attempt === 1) throw new Error("the model is overloaded");
    if (count === 1000 && failure === "permanent") throw Object.assign(new Error("the model has refused"), { deadLetter: true });
  }
}
