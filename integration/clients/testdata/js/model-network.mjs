// The network between a client and a ModelNode. Its fetch and WebSocket replace the globals.
import { ModelNode } from "./model-node.mjs";

/** @typedef {"reset"|"silence"|"no WebSockets"|"502"} Fault silence loses connections permanently, and fetch then ignores its signal */

/** One connection, with a latency of its own. */
class Connection {
  closed = false; // at the node
  lost = false;

  /** @param {ModelNetwork} network @param {{receive: (message: any) => void, end: (code?: number) => void, fail: () => void}} client */
  constructor(network, client) {
    this.network = network;
    this.client = client;
    this.latencyMs = 5 + Math.floor(Math.random() * 35);
    this.lost = network.fault === "silence";
    network.connections.add(this);
  }

  /** Runs at the other end. @param {() => void} arrive */
  carry(arrive) { setTimeout(() => this.lost || arrive(), this.latencyMs); }

  /** @param {any} message */
  send = (message) => this.closed || this.carry(() => this.client.receive(message));

  /** @param {number} [code] */
  end(code) {
    if (this.closed) return;
    this.closed = true;
    this.carry(() => {
      this.drop();
      this.client.end(code);
    });
  }

  drop() {
    this.closed = this.lost = true;
    this.network.connections.delete(this);
  }

  reset() {
    this.drop();
    this.client.fail();
  }
}

export class ModelNetwork {
  node = new ModelNode();
  /** @type {Set<Connection>} */
  connections = new Set();
  /** @type {Fault | undefined} */
  fault;

  /** @param {Fault} [fault] none ends the current one */
  setFault(fault) {
    this.fault = fault;
    for (const connection of fault ? [...this.connections] : []) {
      if (fault === "silence") connection.drop();
      else connection.reset();
    }
  }

  /** @type {typeof fetch} */
  fetch = (url, init) => new Promise((resolve, reject) => {
    new Headers(init.headers); // throws as fetch does
    let body;
    const fail = (err = new TypeError("fetch failed")) => (body ? body.error(err) : reject(err));
    const receive = (message) => {
      if (body) body.enqueue(new TextEncoder().encode(message));
      else resolve(new Response(new ReadableStream({ start: (controller) => { body = controller; } }), message));
    };
    const connection = new Connection(this, { receive, end: () => body.close(), fail });
    init.signal.addEventListener("abort", () => connection.lost || connection.reset());
    connection.carry(() => {
      if (this.fault === "reset") return connection.reset();
      if (this.fault !== "502") return this.node.request(connection, new URL(url), init);
      connection.send({ status: 502 });
      connection.end();
    });
  });

  WebSocket = socketClass(this);
}

/** @param {ModelNetwork} network */
function socketClass(network) {
  return class {
    readyState = 0;

    /** @param {string} _ @param {string[]} protocols */
    constructor(_, [, offer = ""]) {
      const end = (code = 1006) => {
        this.readyState = 3;
        this.onclose({ code, reason: "" });
      };
      const connection = this.connection = new Connection(network, { receive: (message) => this.onmessage({ data: JSON.stringify(message) }), end, fail: end });
      connection.carry(() => {
        if (network.fault) return connection.reset();
        connection.carry(() => {
          this.readyState = 1;
          this.onopen();
        });
        this.handle = network.node.socket(connection, Buffer.from(offer.split(".").at(-1), "base64url").toString());
      });
    }

    /** @param {string} text */
    send(text) { this.connection.carry(() => this.connection.closed || this.handle(JSON.parse(text))); }

    close() {
      this.readyState = 3;
      this.connection.drop();
    }
  };
}
