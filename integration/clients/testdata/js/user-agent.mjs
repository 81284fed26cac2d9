// Every request outside a browser has a User-Agent.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { Client } from "@pushd/client";
import NpmWebSocket from "ws";

/** Returns the User-Agent of the first request that use makes. */
async function userAgentOf(use, options) {
  const server = createServer((_, response) => response.writeHead(403).end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = new Client({ url: `http://127.0.0.1:${server.address().port}`, ...options });
  const [[request]] = await Promise.all([once(server, "request"), use(client).catch(() => {})]);
  server.close();
  server.closeAllConnections();
  return request.headers["user-agent"];
}

const subscribe = (via) => (client) => client.subscribe("a", { via, onError() {} }).done;

test("every transport names the client", async () => {
  for (const via of ["ws", "sse", "longpoll", "poll"]) assert.equal(await userAgentOf(subscribe(via), { WebSocket: NpmWebSocket }), "pushd-js/1", via);
  assert.equal(await userAgentOf((client) => client.publish("a", 1)), "pushd-js/1");
});

test("Node's own WebSocket names the runtime", async () => {
  assert.match(await userAgentOf(subscribe("ws")), /node|undici/);
});

test("an application's User-Agent is kept", async () => {
  assert.equal(await userAgentOf((client) => client.request("/", { headers: { "user-agent": "shop" } })), "shop");
});
