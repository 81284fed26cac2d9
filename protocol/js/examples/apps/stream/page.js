import { Client } from "@pushd/client";
import { LiveStream } from "@pushd/client/live-stream";
import { $, call, h, notify, showState, signIn } from "../shared/ui.js";

const labels = { waiting: "Waiting", streaming: "Streaming", stalled: "Stalled", complete: "Complete", stopped: "Stopped", failed: "Failed" };

await signIn();
const client = new Client({ url: await call("/nodes"), getToken: () => call("/token"), onState: showState });
/** @type {LiveStream | undefined} */
let stream;
let shown = ""; // the lines of the stream that the page has
let paragraph = new Text();
let tokens = 0;

function clear() {
  [shown, paragraph, tokens] = ["", new Text(), 0];
  $("steps").replaceChildren();
  $("output").replaceChildren(h("p", {}, paragraph));
}

/** @param {{attempt?: number, tool?: string, query?: string, text?: string}} part */
function append({ attempt, tool, query, text }) {
  if (text === undefined) return $("steps").append(h("span", { className: "badge" }, tool ? `Tool call: ${tool} for “${query}”` : `Attempt ${attempt}`));
  tokens++;
  paragraph.appendData(text);
  if (!text.endsWith("\n")) return;
  paragraph = new Text();
  $("output").append(h("p", {}, paragraph));
}

/** @param {import("@pushd/client/live-stream").StreamSnapshot} snapshot */
function render({ text, status, error }) {
  if (!text.startsWith(shown)) clear(); // a retry has replaced it
  const lines = text.slice(0, text.lastIndexOf("\n") + 1); // a chunk can end within a line
  for (const line of lines.slice(shown.length).split("\n").slice(0, -1)) append(JSON.parse(line));
  shown = lines;
  $("progress").textContent = `${labels[status]}: ${tokens} tokens`;
  $("stop").disabled = $("crash").disabled = ["complete", "stopped", "failed"].includes(status);
  if (error) notify(error.code === "stream_failed" ? "The model could not finish this response." : "This response is not available.");
}

/** Shows the response that the URL names. The topic is the only state, so a reload reads it from the start. */
function show() {
  const topic = location.hash.slice(1);
  stream?.close();
  clear();
  $("notice").replaceChildren();
  $("progress").textContent = "No response yet";
  $("stop").disabled = $("crash").disabled = true;
  if (!topic) return;
  $("stop").onclick = () => client.end(topic, "stopped");
  stream = new LiveStream(client, topic, { onChange: render });
  render(stream.snapshot);
}

$("form").onsubmit = async (event) => {
  event.preventDefault();
  location.hash = await call("/generate", { prompt: $("prompt").value, failure: $("failure").value });
};
$("crash").onclick = () => call("/crash");
addEventListener("hashchange", show);
show();
