// A stand-in for your web framework: static files, JSON routes and a demo login.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { Client } from "@pushd/client";
import { nodes } from "./backend.mjs";

/** @typedef {{body: Record<string, any>, raw: Uint8Array, headers: import("node:http").IncomingHttpHeaders, readonly user: string}} Call Reading `user` requires a login. */
/** @typedef {Record<string, (call: Call) => unknown>} Routes */

const maxBodyBytes = 16384;
const maxSessions = 1000;

export class HttpError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Users by session id. @type {Map<string, string>} */
export const sessions = new Map();

/** DEMO LOGIN: anyone can sign in as any of these users. @param {string[]} users @returns {Routes} */
export const demoLogin = (users) => ({
  "/users": () => users,
  "/login": ({ body }) => {
    if (!users.includes(body.user)) throw new HttpError(400, `user must be one of ${users.join(", ")}`);
    if (sessions.size >= maxSessions) sessions.delete([...sessions.keys()][0]);
    const session = randomUUID();
    sessions.set(session, body.user);
    return session;
  },
});

/** @param {import("node:http").IncomingMessage} request @returns {Promise<Call>} */
async function readCall(request) {
  if (!(Number(request.headers["content-length"]) <= maxBodyBytes)) throw new HttpError(413, `send a Content-Length of at most ${maxBodyBytes}`);
  const raw = await buffer(request);
  const body = await new Response(raw).json().catch(() => null);
  if (!body || typeof body !== "object") throw new HttpError(400, "the body must be a JSON object");
  return {
    body,
    raw,
    headers: request.headers,
    get user() {
      const user = sessions.get(String(request.headers["x-session"]));
      if (!user) throw new HttpError(401, "sign in first");
      return user;
    },
  };
}

/** Serves the page next to a module, and its POST routes. @param {string} moduleUrl @param {Routes} [routes] @param {string} [script] its URL */
export async function serve(moduleUrl, routes = {}, script = "page.js") {
  const read = (/** @type {string} */ path) => readFileSync(new URL(path, moduleUrl), "utf8");
  // Serving the client from here lets the page load while any node is down.
  const download = async (/** @type {string} */ path) => (await new Client({ url: nodes }).request(path, { tries: 8 })).text();
  const files = new Map([
    ["/", ["text/html", read("index.html")]],
    ["/page.js", ["text/javascript", read(script)]],
    ["/shared/ui.js", ["text/javascript", read("../shared/ui.js")]],
    ["/shared/style.css", ["text/css", read("../shared/style.css")]],
    ["/pushd.js", ["text/javascript", await download("/pushd.js")]],
    ["/pushd-live-stream.js", ["text/javascript", await download("/pushd-live-stream.js")]],
    ["/pushd-push.js", ["text/javascript", await download("/pushd-push.js")]],
    ["/sw.js", ["text/javascript", await download("/pushd-push-worker.js")]],
  ]);
  const handlers = new Map(Object.entries({ "/nodes": () => nodes, ...routes }));
  const port = Number(process.env.PORT ?? 8000);
  createServer(async (request, response) => {
    /** @param {number} status @param {string[]} content */
    const send = (status, [type, text]) => response.writeHead(status, { "Content-Type": `${type}; charset=utf-8` }).end(text);
    const [path] = String(request.url).split("?");
    const file = files.get(path);
    if (file && request.method === "GET") return send(200, file);
    try {
      /** @type {Routes[string] | undefined} */
      const handler = handlers.get(path);
      if (!handler || request.method !== "POST") throw new HttpError(404, "not found");
      send(200, ["application/json", JSON.stringify((await handler(await readCall(request))) ?? null)]);
    } catch (error) {
      if (error instanceof HttpError) return send(error.status, ["text/plain", error.message]);
      console.error(error);
      send(500, ["text/plain", "the request failed; see the backend's log"]);
    }
  }).listen(port, "127.0.0.1", () => console.log(`Open http://127.0.0.1:${port}/`));
}
