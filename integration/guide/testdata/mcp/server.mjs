// An MCP server with the guide's event type. Arguments: its port, the agents' origin, and the URLs of pushd.
import { createServer } from "node:http";
import { toNodeHandler } from "@modelcontextprotocol/node";
import { createMcpHandler, McpServer } from "@modelcontextprotocol/server";
import { EventsExtension } from "@modelcontextprotocol/server/ext/events";
import { nodeWebhookSender } from "@modelcontextprotocol/server/ext/events/node";
import { Client } from "@pushd/client";
import { offerOrders } from "./orders.mjs";

const [port, origin, ...urls] = process.argv.slice(2);
const events = new EventsExtension({
  getPrincipal: () => "acme",
  checkIntervalMs: 100,
  defaultNextPollMs: 100,
  webhookSender: nodeWebhookSender(),
  webhookTtlMs: 3000,
  trustedOrigins: [origin],
});
offerOrders(events, new Client({ url: urls }));
const handler = createMcpHandler(() => new McpServer({ name: "shop", version: "1.0.0" }, { extensions: [events] }));
createServer(toNodeHandler(handler)).listen(Number(port), "127.0.0.1", () => console.log("listening"));
