// Follows one resumable stream, and keeps its text and status for a page.

import { record, required, signature } from "./arguments.js";
import { EVERY_TYPE } from "./filter.js";
import { STREAM_OPTIONS, STREAM_TOPIC } from "./live-options.js";
import { CLIENT, OBSERVER } from "./signatures.js";
import { SILENCE_MS, Transcript, closedError, expiredError, isRestart, lastRestart } from "./transcript.js";
import { runLogged, startTimer } from "./wire.js";

/** @import { Client, Gap, PushdEvent, Subscription, Transport } from "./pushd.js" */

/**
 * @typedef {object} StreamSnapshot
 * @property {string} text of the last attempt; it is whole only if the status is "complete"
 * @property {"waiting"|"streaming"|"stalled"|"complete"|"stopped"|"failed"} status the last three are final
 * @property {any} error why it has failed
 *
 * @typedef {object} LiveStreamOptions
 * @property {number} [silenceMs] the status is "stalled" after so long without a chunk or a heartbeat, until the next one; 120000 by default
 * @property {Transport} [via]
 * @property {number} [pollMs]
 */

const streamArguments = signature("LiveStream", { client: CLIENT, topic: required(STREAM_TOPIC), options: record({ ...STREAM_OPTIONS, onChange: OBSERVER }) });

/** Follows a stream from its last restart to its end. The client needs sub and hist on the topic, which need not exist yet. */
export class LiveStream {
  /** Replaced on every change. @type {StreamSnapshot} */
  snapshot = { text: "", status: "waiting", error: undefined };
  /** @internal the snapshot's text lags behind this while the backlog is read */
  text = "";
  /** @internal the topic's last offset at the beginning */
  backlog = 0;
  /** @internal the snapshot is final */
  closed = false;
  /** @internal @type {any} */
  silence;
  /** @internal */
  source;
  /** @internal @type {Subscription} */
  subscription;

  /** @param {Client} client @param {string} topic @param {LiveStreamOptions & {onChange?: (snapshot: StreamSnapshot) => void}} [options] */
  constructor(client, topic, options) { // eslint-disable-line no-unused-vars -- the signature reads arguments
    const [, , { silenceMs = SILENCE_MS, via, pollMs, onChange }] = streamArguments(arguments);
    this.source = { topic, silenceMs, onChange };
    this.subscription = client.subscribe(topic, {
      after: "earliest",
      types: EVERY_TYPE,
      via,
      pollMs,
      onEvent: async (event) => this.take(await transcript, event),
      onGap: async (gap) => this.miss(await transcript, gap),
      onError() {}, // a permanent one closes the subscription
    });
    const { signal } = this.subscription.closer, transcript = this.locate(client, signal);
    signal.addEventListener("abort", () => this.interrupt());
    this.watch();
  }

  /** Stops following the stream. The snapshot no longer changes. */
  close() {
    this.closed = true;
    clearTimeout(this.silence);
    this.subscription.close();
  }

  /** @internal Finds where the last attempt begins and the backlog ends. @param {Client} client @param {AbortSignal} signal */
  async locate(client, signal) {
    const { topic } = this.source;
    const newest = client.history(topic, { after: "-1", signal }).catch(() => undefined); // it only saves renders
    const first = await lastRestart(client, topic, signal);
    this.backlog = (await newest)?.events[0]?.offset ?? 0;
    return new Transcript(topic, first);
  }

  /** @internal @param {Transcript} transcript @param {PushdEvent} event */
  take(transcript, event) {
    if (this.closed) return;
    this.watch();
    try {
      if (transcript.includes(event)) this.text = (isRestart(event) ? "" : this.text) + transcript.read(event);
    } catch (error) {
      return this.finish("failed", error);
    }
    const whole = event.data === "complete" && event.offset !== 1; // a lone end may be that of a stream which was deleted
    if (event.end && transcript.includes(event)) this.finish(whole ? "complete" : "stopped");
    else if (transcript.offset >= this.backlog) this.show(this.text ? "streaming" : "waiting");
  }

  /** @internal @param {Transcript} transcript @param {Gap} gap */
  miss(transcript, gap) {
    if (!transcript.survives(gap)) this.finish("failed", expiredError(this.source.topic));
  }

  /** @internal Reports why the subscription has closed before the stream's end. */
  interrupt() {
    if (this.closed) return;
    const { ended, error } = this.subscription, { topic } = this.source;
    if (ended || error) return this.finish("failed", error ?? expiredError(topic));
    this.text = ""; // after client.close(), the next user must not see it
    this.finish("failed", closedError(topic));
  }

  /** @internal */
  watch() {
    const { silenceMs } = this.source;
    clearTimeout(this.silence);
    if (silenceMs < Infinity) this.silence = startTimer(() => this.show("stalled"), silenceMs);
  }

  /** @internal @param {StreamSnapshot["status"]} status @param {unknown} [error] */
  finish(status, error) {
    if (this.closed) return;
    this.close();
    this.show(status, error);
  }

  /** @internal @param {StreamSnapshot["status"]} status @param {unknown} [error] */
  show(status, error) {
    const { text } = this;
    if (status === this.snapshot.status && text === this.snapshot.text && error === this.snapshot.error) return;
    this.snapshot = { text, status, error };
    runLogged(() => this.source.onChange?.(this.snapshot));
  }
}
