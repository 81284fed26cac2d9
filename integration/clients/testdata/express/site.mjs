// An Express application that compresses its responses, and forwards /push/ to the node in its argument. It prints its URL.
// /push-token/SESSION is its token endpoint. POST /control/SESSION?mode= revokes that session's tokens, and selects a misbehavior.
import { request } from "node:http";
import compression from "compression";
import express from "express";
import { Client } from "@pushd/client";
import { createToken, revokeTokens } from "@pushd/client/server";

const [url, secret] = process.argv.slice(2);
const backend = new Client({ url, timeoutMs: 30000, token: createToken({ secret, sub: "backend", cap: ["**=pub", "$revocations=admin"] }) });
const app = express().use(compression());

/** @type {Map<string, {mode: string, generation: number}>} */
const sessions = new Map();
/** @param {string} name */
const sessionOf = (name) => sessions.get(name) ?? sessions.set(name, { mode: "works", generation: 0 }).get(name);

app.use("/push", (req, res) => {
  const forwarded = request(url + req.url, { method: req.method, headers: req.headers }, (response) => {
    res.writeHead(response.statusCode, response.headers);
    response.pipe(res);
  });
  req.pipe(forwarded).on("error", () => res.destroy());
  res.on("close", () => forwarded.destroy());
});

app.get("/push-token/:name", ({ params: { name } }, res) => {
  const session = sessionOf(name);
  if (session.mode === "hold") session.mode = "works"; // this request gets no response
  else if (session.mode !== "works") res.redirect("/login/" + session.mode);
  else res.type("text").send(createToken({ secret, sub: "ann", jti: `${name}-${session.generation}`, cap: ["**=sub,hist,pub"] }));
});

app.get("/login/:form", ({ params: { form } }, res) => {
  const field = form === "line" ? "<p>Sign in</p>" : "<p>Sign in</p>\n";
  res.send(`<!doctype html><html><body>${field.repeat(form === "large" ? 4000 : 130)}</body></html>`);
});

app.post("/control/:name", async ({ params: { name }, query: { mode } }, res) => {
  const session = sessionOf(name);
  session.mode = mode;
  if (mode !== "works") await revokeTokens(backend, { jti: `${name}-${session.generation++}` });
  res.end();
});

app.post("/publish/:topic", async ({ params: { topic }, query: { data } }, res) => res.json(await backend.publish(topic, data)));
app.get("/", (_, res) => res.send('<!doctype html><meta charset="utf-8"><script type="module" src="/page.js"></script>'));
app.use(express.static("."));

const server = app.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
