// A model of a node, for tests in virtual time. It speaks all four transports, alone and shared, for subscriptions to one topic.
// A cursor is an offset, and a token is "until." followed by its expiry. The topic "secret" needs a token that ends with ".admin".

const WARNING_MS = 30000, HEARTBEAT_MS = 15000;

/**
 * @typedef {object} Link the node's end of a connection
 * @property {(message: any) => void} send
 * @property {(code?: number) => void} end
 * @property {boolean} closed by either side
 */

/** @param {number} [lifeMs] @returns {string} */
export function newToken(lifeMs = 90000) { return `until.${Date.now() + lifeMs}`; }

/** @param {string} [token] @returns {number} NaN for a wrong token */
function leftMs(token) { return /^until\.(\d+)/.exec(token)?.[1] - Date.now(); }

/** @param {number} status @param {string} code */
function problem(status, code) { return { status, code, detail: code }; }

/** @param {string} token @param {string} topic */
function denial(token, topic) { return topic === "secret" && !token.endsWith(".admin") && problem(403, "forbidden"); }

export class ModelNode {
  /** @type {Map<string, {events: any[], expired: number, readers: Set<() => void>}>} */
  topics = new Map();
  /** @type {string[]} every token that has arrived */
  tokens = [];

  /** @param {string} name */
  topic(name) {
    if (!this.topics.has(name)) this.topics.set(name, { events: [], expired: 0, readers: new Set() });
    return this.topics.get(name);
  }

  /** Stores an event once per id. @param {string} topic @param {any} data @param {string} [id] */
  store(topic, data, id) {
    const { events, readers } = this.topic(topic), offset = events.length + 1;
    const event = id && events.find((one) => one.id === id) || events[events.push({ topic, offset, id, data, cursor: String(offset), storedAt: Date.now() }) - 1];
    for (const wake of [...readers]) wake();
    return event;
  }

  /** Applies retention to all events of a topic. @param {string} name */
  expire(name) { this.topic(name).expired = this.topic(name).events.length; }

  /** @param {string} topic @param {string} after @returns {number} */
  position(topic, after) { return after === "latest" ? this.topic(topic).events.length : Number(after) || 0; }

  /** The gap and the events after an offset, as messages. @param {string} topic @param {number} offset @returns {any[]} */
  read(topic, offset) {
    const { events, expired } = this.topic(topic);
    const gaps = offset < expired ? [{ gap: { topic, from: offset + 1, to: expired, reason: "expired" }, cursor: String(expired) }] : [];
    return [...gaps, ...events.slice(Math.max(offset, expired)).map((event) => ({ event }))];
  }

  /** Sends what follows a start, until the link closes or the result is called. @param {Link} link @param {string} topic @param {string} after @param {(message: any) => void} send */
  follow(link, topic, after, send) {
    const { events, readers } = this.topic(topic), stop = () => readers.delete(wake);
    let offset = this.position(topic, after);
    const wake = () => {
      if (link.closed) return stop();
      this.read(topic, offset).forEach(send);
      offset = events.length;
    };
    send({ subscribed: { cursor: String(offset) } });
    readers.add(wake);
    wake();
    return stop;
  }

  /** Warns of a token's expiry, and then ends the link. The result cancels both. @param {Link} link @param {string} token @param {(message: any) => void} warn */
  watchToken(link, token, warn) {
    const timers = [setTimeout(() => warn({ token: { expires_in_ms: leftMs(token) } }), leftMs(token) - WARNING_MS), setTimeout(() => link.end(3005), leftMs(token))];
    return () => timers.forEach((timer) => clearTimeout(timer));
  }

  /** Accepts a WebSocket, and returns the handler of its commands. @param {Link} link @param {string} token @returns {(command: any) => void} */
  socket(link, token) {
    this.tokens.push(token);
    if (!(leftMs(token) > 0)) {
      link.end(3500);
      return () => {};
    }
    const subscriptions = new Map();
    let unwatch = this.watchToken(link, token, link.send);
    link.send({ hello: { max_message_bytes: 65536, max_commands_per_second: 0 } });
    return ({ id, subscribe, unsubscribe, publish, refresh }) => {
      if (subscribe) {
        const [topic] = subscribe.topics, error = denial(token, topic);
        if (error) return link.send({ id, error });
        return subscriptions.set(id, this.follow(link, topic, subscribe.after, (m) => link.send(m.subscribed ? { id, ...m } : { sub: id, ...m })));
      }
      if (publish) return link.send({ id, published: this.store(publish.topic, publish.data, publish.event_id) });
      if (refresh && !(leftMs(refresh.token) > 0)) return link.send({ id, error: problem(401, "token_expired") });
      if (refresh) {
        unwatch();
        unwatch = this.watchToken(link, token = refresh.token, link.send);
      }
      subscriptions.get(unsubscribe?.sub)?.();
      link.send({ id });
    };
  }

  /** Serves a request. The first message is the head of the response, and the others are its text. @param {Link} link @param {URL} url @param {RequestInit} init */
  request(link, { pathname, searchParams: q }, { method, headers, body }) {
    const token = headers?.Authorization?.slice("Bearer ".length), stream = headers?.Accept === "text/event-stream";
    const respond = (json, status = 200) => {
      link.send({ status });
      link.send(JSON.stringify(json));
      link.end();
    };
    this.tokens.push(token);
    if (!(leftMs(token) > 0)) return respond(problem(401, leftMs(token) <= 0 ? "token_expired" : "bad_token"), 401);
    if (method && pathname === "/v1/events") return respond({ results: JSON.parse(body).map(({ topic, data, id }) => this.store(topic, data, id)) });
    if (method) return respond(this.store(pathname.split("/")[3], JSON.parse(body), q.get("id")));
    if (denial(token, q.get("topic"))) return respond(problem(403, "forbidden"), 403);
    if (stream) return this.stream(link, q, token);
    if (q.has("subscribe")) return this.sharedPoll(link, q, token);
    const topic = q.get("topic"), offset = this.position(topic, q.get("after"));
    this.hold(link, q, [[topic, offset]], () => {
      const messages = this.read(topic, offset), only = (kind) => messages.flatMap((m) => m[kind] ?? []);
      respond({ events: only("event"), gaps: only("gap"), cursor: String(this.topic(topic).events.length), up_to_date: true });
    });
  }

  /** Calls respond once a poll has something to return, or has waited. @param {Link} link @param {URLSearchParams} q @param {[string, number][]} positions @param {() => void} respond */
  hold(link, q, positions, respond) {
    const finish = () => {
      clearTimeout(timer);
      for (const [topic] of positions) this.topic(topic).readers.delete(finish);
      if (!link.closed) respond();
    };
    const timer = setTimeout(finish, parseInt(q.get("wait") ?? "0"));
    if (!q.has("wait") || positions.some(([topic, offset]) => this.read(topic, offset).length)) return finish();
    for (const [topic] of positions) this.topic(topic).readers.add(finish);
  }

  /** Starts the subscriptions of a shared request. @param {Link} link @param {URLSearchParams} q @param {string} token @param {(message: any) => void} send */
  followAll(link, q, token, send) {
    q.getAll("subscribe").map((text) => new URLSearchParams(text)).forEach((one, i) => {
      const id = i + 1, error = denial(token, one.get("topic"));
      if (error) send({ id, error });
      else this.follow(link, one.get("topic"), one.get("after"), (m) => send(m.subscribed ? { id, ...m } : { sub: id, ...m }));
    });
  }

  /** @param {Link} link @param {URLSearchParams} q @param {string} token */
  sharedPoll(link, q, token) {
    const positions = q.getAll("subscribe").map((text) => new URLSearchParams(text)).map((one) => [one.get("topic"), this.position(one.get("topic"), one.get("after"))]);
    link.send({ status: 200 });
    this.followAll(link, q, token, (m) => link.send(JSON.stringify(m) + "\n"));
    this.hold(link, q, positions, () => link.end());
  }

  /** @param {Link} link @param {URLSearchParams} q @param {string} token */
  stream(link, q, token) {
    const shared = q.has("subscribe"), send = (m) => link.send(shared ? `data: ${JSON.stringify(m)}\n\n` : block(m));
    const beat = () => link.closed || setTimeout(() => beat(link.send(":\n\n")), HEARTBEAT_MS);
    link.send({ status: 200, headers: { "Content-Type": "text/event-stream" } });
    if (shared) this.followAll(link, q, token, send);
    else this.follow(link, q.get("topic"), q.get("after"), send);
    this.watchToken(link, token, send);
    beat();
  }
}

/** A message as a block of an SSE stream that is not shared. @param {any} message @returns {string} */
function block({ subscribed, event, gap, cursor, token }) {
  if (event) return `id: ${event.cursor}\ndata: ${JSON.stringify(event)}\n\n`;
  if (token) return `event: pushd.token\ndata: ${JSON.stringify(token)}\n\n`;
  return `id: ${cursor ?? subscribed.cursor}\nevent: pushd.${gap ? "gap" : "position"}\ndata: ${JSON.stringify(gap ?? {})}\n\n`;
}
