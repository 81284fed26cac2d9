// The routes of a chat around the guide's chat.mjs, whose model writes 20 words and then waits. Once it is aborted, it finishes
// its next response. It serves the page at the URL in its argument, and prints its own URL.
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { MockLanguageModelV3 } from "ai/test";
import { resume, start, stop } from "./chat.mjs";

const words = Array.from({ length: 20 }, (_, i) => ({ type: "text-delta", id: "1", delta: `word${i} ` }));
const stream = new ReadableStream({ start: (out) => [{ type: "text-start", id: "1" }, ...words].forEach((part) => out.enqueue(part)) });
const finish = { type: "finish", finishReason: { unified: "stop" }, usage: { inputTokens: {}, outputTokens: {} } };
const whole = [{ type: "text-start", id: "1" }, { type: "text-delta", id: "1", delta: "whole" }, { type: "text-end", id: "1" }, finish];
const aborted = new AbortController();
let activeStream = "none";
const model = new MockLanguageModelV3({
  async doStream({ abortSignal }) {
    abortSignal.addEventListener("abort", () => aborted.abort());
    return { stream: aborted.signal.aborted ? ReadableStream.from(whole) : stream };
  },
});

const routes = {
  "POST /api/chat": () => start(activeStream = crypto.randomUUID(), model, "Hi"),
  "GET /api/chat/c1/stream": () => resume(activeStream),
  "POST /api/chat/c1/stop": async () => new Response(await stop(activeStream)),
  "GET /aborted": () => Response.json(aborted.signal.aborted),
};

const server = createServer(async (request, response) => {
  const result = await (routes[`${request.method} ${request.url}`]?.() ?? fetch(process.argv[2] + request.url));
  response.writeHead(result.status, Object.fromEntries(result.headers));
  if (result.body) Readable.fromWeb(result.body).pipe(response);
  else response.end();
}).listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
