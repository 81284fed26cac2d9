// The backend queues each prompt. A worker writes the response to its own topic, whether or not a page is open.
import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { escapeSegment } from "@pushd/client";
import { connect, json, sign } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve } from "../shared/http.mjs";

const client = connect("responses.**=pub", "prompts=pub,sub", "$consumer.dead.replies=sub", "$consumers=admin", "$policies=admin");

await client.request("/v1/policies/responses.**", json("PUT", { max_events: "unlimited", max_age: "1h" }));
// The short lease lets the demo recover quickly from a crash.
await client.request("/v1/consumers/replies", json("PUT", { topics: ["prompts"], lease: "5s", max_attempts: 5 }));
await client.request("/v1/consumers/failed-replies", json("PUT", { topics: ["$consumer.dead.replies"] }));

/** DEMO: a stand-in for your process supervisor. @returns {import("node:child_process").ChildProcess} */
function startWorker() {
  return fork(new URL("worker.mjs", import.meta.url)).once("exit", () => setTimeout(() => { worker = startWorker(); }, 1000));
}
let worker = startWorker();

await serve(import.meta.url, {
  ...demoLogin(["ann", "bob"]),

  "/token": ({ user }) => sign({ sub: user, cap: [`responses.${escapeSegment(user)}.*=sub,hist,end`] }),

  "/generate": async ({ user, body: { prompt, failure = "" } }) => {
    if (typeof prompt !== "string" || prompt.length > 200) throw new HttpError(400, "prompt must be text of at most 200 characters");
    if (!["", "once", "permanent"].includes(failure)) throw new HttpError(400, 'failure must be "once" or "permanent"');
    const prefix = `responses.${escapeSegment(user)}`, id = randomUUID();
    await client.publish(`${prefix}.${id}`, { prompt }, { type: "start" }); // deleting the stream deletes the prompt too
    await client.publish("prompts", { prefix, id, failure });
    return `${prefix}.${id}`;
  },

  // DEMO: remove this route before you deploy.
  "/crash": ({ user }) => {
    console.log(`${user} has crashed the worker`);
    worker.kill("SIGKILL");
  },
});
