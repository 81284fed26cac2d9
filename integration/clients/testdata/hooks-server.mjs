// Renders every hook on a server, which must not connect.
import assert from "node:assert/strict";
import { Client } from "@pushd/client";
import { useConnectionState, useEvents, useLiveState, usePresence } from "@pushd/client/react";
import { createElement } from "react";
import { renderToString } from "react-dom/server";

const connect = () => process.exit(1), client = new Client({ getToken: connect, fetch: connect });
const Page = () => [
  useConnectionState(client), useEvents(client, "a").state, usePresence(client, "a").count, useLiveState(client, "a", { load: connect, reduce: connect }).status,
].join();
assert.equal(renderToString(createElement(Page)), "closed,connecting,0,loading");
