// A client on the model network, in virtual time.
import { Client } from "@pushd/client";
import { ModelNetwork } from "./model-network.mjs";
import { newToken } from "./model-node.mjs";
import { virtualTime } from "./virtual-time.mjs";

export const TRANSPORTS = ["ws", "sse", "longpoll", "poll"];
export const never = () => new Promise(() => {});

/** @param {import("node:test").TestContext} t @param {import("@pushd/client").ClientOptions} [options] */
export function start(t, options) {
  const pass = virtualTime(t), network = new ModelNetwork(), { WebSocket, node } = network;
  globalThis.fetch = network.fetch; // the option would keep publishes off WebSockets
  const client = new Client({ url: "http://node", WebSocket, getToken: () => newToken(), ...options });
  /** Subscribes, and logs the data of events and the codes of errors. */
  const watch = (topic, more) => {
    const log = [];
    return Object.assign(client.subscribe(topic, { onEvent: ({ data }) => log.push(data), onError: ({ code }) => log.push(code), ...more }), { log });
  };
  return { client, network, node, pass, watch };
}

/** The result or error of a call, once it has one. @param {Promise<any>} call @returns {{result?: any, error?: any}} */
export function outcome(call) {
  const seen = {};
  call.then((result) => { seen.result = result ?? true; }, (error) => { seen.error = error; });
  return seen;
}
