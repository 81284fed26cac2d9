// Encodes events for publishing, alone and in batches.

import { toBase64 } from "./bytes.js";
import { encode } from "./input.js";
import { scheduleFields } from "./schedule.js";
import { newID, query } from "./wire.js";

/** @import { Client, PublishOptions, ScheduleOptions } from "./pushd.js" */

/** @typedef {Omit<PublishOptions, "headers"> & ScheduleOptions & {headers?: [string, string][]}} CheckedOptions as a signature returns them */

const MAX_BATCHED_BYTES = 1 << 16; // a larger payload gains nothing from a batch

/** A snapshot of the arguments of publish or end, which the application may reuse while the event is queued. */
export class Publication {
  /** @type {string | undefined} of the command */
  text;

  /** @param {string} topic @param {any} data @param {CheckedOptions} options @param {"events"|"end"} route */
  constructor(topic, data, options, route) {
    const { id, type, ack, ifMatch, tries = ack === "none" ? 1 : 5, signal } = options;
    const [body, guessed] = encode(data), contentType = options.contentType ?? guessed;
    this.topic = topic;
    this.route = route;
    this.ack = ack;
    this.ifMatch = ifMatch;
    this.schedule = scheduleFields(options);
    this.tries = tries;
    this.signal = signal;
    /** @type {any} text, bytes, or a promise of a Blob's bytes */
    this.body = body?.byteLength === undefined ? body : new Uint8Array(body.buffer ?? body, body.byteOffset, body.byteLength).slice();
    this.body?.catch?.(() => {}); // request() reports it
    const headers = (options.headers ?? []).map(([name, value]) => [name.toLowerCase(), value]); // as nodes do with names in a URL
    this.fields = { id: String(id ?? newID()), type: type?.toString(), content_type: contentType, headers: Object.fromEntries(headers) };
    this.json = guessed === "application/json" && contentType === guessed;
    /** Whether a batch stores exactly what a request of its own would. */
    this.batchable = route === "events" && ifMatch === undefined && id !== "" && contentType !== "" &&
      (body === undefined || this.body.length <= MAX_BATCHED_BYTES) && !/cloudevents/i.test(contentType ?? "");
  }

  /** The path and options of a request of its own. @param {Client} client @returns {Promise<[string, RequestInit]>} */
  async request(client) {
    const { id, type, content_type, headers } = this.fields;
    const q = query([], this.route === "end" ? {} : { id, type, ...this.schedule }); // HTTP headers can't carry text outside ASCII
    for (const [name, value] of Object.entries(headers)) q.set("header." + name, value);
    /** @type {Record<string, string>} */
    const h = {};
    if (content_type !== undefined) h["Content-Type"] = content_type;
    if (this.ack) h["Pushd-Ack"] = this.ack;
    if (this.ifMatch !== undefined) h["If-Match"] = `"${this.ifMatch}"`;
    // The oldest nodes ignore the query. A page does without these headers unless it needs a CORS preflight anyway.
    // Browsers cache that per URL, so the id then moves out of it.
    const page = globalThis.location;
    const preflight = page && !client.options.fetch && (client.token || client.getToken || Object.values(h).some((value) => value !== "text/plain"));
    for (const name of preflight ? ["Id"] : page ? [] : ["Id", "Type"]) {
      const value = q.get(name.toLowerCase()) ?? "";
      if (!/^[!-~]+$/.test(value)) continue;
      h["Pushd-Event-" + name] = value;
      if (preflight) q.delete("id");
    }
    return [`/v1/topics/${encodeURIComponent(this.topic)}/${this.route}?${q}`, { method: "POST", headers: h, body: await this.body, signal: this.signal }];
  }

  /** The event as an item of a batch. @param {object} [fields] */
  item(fields = this.fields) {
    const data = this.json ? `"data":${this.body}` : `"data_base64":"${toBase64(this.body ?? "")}"`;
    return `${JSON.stringify({ topic: this.topic, ...fields, ...this.schedule }).slice(0, -1)},${data}}`;
  }

  /** The event as the argument of a WebSocket's publish command. */
  command() { return this.text ??= this.item({ ...this.fields, id: undefined, event_id: this.fields.id, ack: this.ack || undefined }); }
}

/** The path and options of a batch request. @param {string[]} items @param {string} [ack] @returns {[string, RequestInit]} */
export function batchRequest(items, ack) {
  return ["/v1/events", { method: "POST", headers: { "Content-Type": "application/json", ...(ack && { "Pushd-Ack": ack }) }, body: `[${items}]` }];
}

/** One event of a batch as JSON. @param {any} event @returns {Promise<string>} */
export async function batchItem({ topic, data, data_base64, id, type, contentType, headers = [], ack, ifMatch, delay, publishAt, scheduleKey, ...unknown }) {
  const [body, guessed] = encode(data), schedule = scheduleFields({ delay, publishAt, scheduleKey });
  const fields = { topic, id: String(id ?? newID()), type, headers: Object.fromEntries(headers), content_type: contentType ?? guessed, ack, if_match: ifMatch, ...schedule };
  if (body === undefined) return JSON.stringify({ ...unknown, ...fields, data_base64 }); // the server rejects a misnamed payload
  if (contentType || typeof body !== "string") return JSON.stringify({ ...fields, data_base64: toBase64(body instanceof Promise ? await body : body) });
  return `${JSON.stringify(fields).slice(0, -1)},"data":${typeof data === "string" ? JSON.stringify(body) : body}}`;
}
