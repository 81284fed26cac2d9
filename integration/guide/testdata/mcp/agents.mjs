// Subscribes in each delivery mode, and prints a line for all that happens. Arguments: the MCP server's URL, and a port
// for webhooks.
import { createServer } from "node:http";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { EventsClientExtension } from "@modelcontextprotocol/client/ext/events";
import { toNodeHandler } from "@modelcontextprotocol/node";

const [url, port] = process.argv.slice(2);

async function connect(options) {
  const events = new EventsClientExtension({ pollIntervalFloorMs: 100, ...options });
  const agent = new Client({ name: "agent", version: "1.0.0" }, { versionNegotiation: { mode: "auto" }, extensions: [events] });
  await agent.connect(new StreamableHTTPClientTransport(new URL(url)));
  return events;
}

async function follow(events, delivery) {
  const orders = await events.subscribe({ name: "order.changed", delivery, onGap: () => console.log(delivery, "gap") });
  console.log(delivery, "subscribed");
  for await (const event of orders) console.log(delivery, "event", event.eventId);
}

const events = await connect({ webhook: { url: `http://127.0.0.1:${port}/` } });
createServer(toNodeHandler({ fetch: events.createWebhookHandler() })).listen(Number(port), "127.0.0.1");
const refusal = await events.subscribe({ name: "order.changed", delivery: "poll", cursor: "nonsense" }).catch((error) => error);
console.log("bad cursor:", refusal.kind);
await Promise.all(["poll", "push", "webhook"].map((delivery) => follow(events, delivery)));
