// The backend writes each response to its own topic, whether or not a page is open.
import { randomUUID } from "node:crypto";
import { Readable } from "node:stream";
import { escapeSegment } from "@pushd/client";
import { createResumableStreamContext } from "@pushd/client/server";
import { connect, json, sign } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve } from "../shared/http.mjs";
import { generate } from "./generator.mjs";

const maxRunning = 20;
const client = connect("responses.**=pub,sub,hist,end", "$policies=admin");
let running = 0;

await client.request("/v1/policies/responses.**", json("PUT", { max_events: "unlimited", max_age: "1h" }));

await serve(import.meta.url, {
  ...demoLogin(["ann", "bob"]),

  "/token": ({ user }) => sign({ sub: user, cap: [`responses.${escapeSegment(user)}.*=sub,hist,end`] }),

  "/generate": async ({ user, body: { prompt } }) => {
    if (typeof prompt !== "string" || prompt.length > 200) throw new HttpError(400, "prompt must be text of at most 200 characters");
    if (running >= maxRunning) throw new HttpError(429, "too many responses are running; retry in a minute");
    const prefix = `responses.${escapeSegment(user)}`, id = randomUUID();
    const streams = createResumableStreamContext({
      client,
      prefix,
      waitUntil: (writing) => {
        running++;
        writing.finally(() => running--);
      },
      onStop: () => console.log(`${prefix}.${id}: stopped by the user`), // abort a model's request here
    });
    await streams.createNewResumableStream(id, () => /** @type {ReadableStream} */ (Readable.toWeb(Readable.from(generate(prompt)))));
    return `${prefix}.${id}`;
  },
});
