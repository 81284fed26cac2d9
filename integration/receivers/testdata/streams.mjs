// What the receivers of streams share in Node and in the page.
import { POLL_MS, Planned } from "./app.mjs";

/** @typedef {{text: string, status: string, error?: any}} Snapshot */

/** The options of LiveStream and useStream. @param {{cell: any}} app */
export const streamOptions = ({ cell }) => ({ via: cell.transport || undefined, pollMs: POLL_MS, silenceMs: cell.silence_ms || undefined });

/** Takes the tokens that are new in a snapshot. A new receiver begins again, with the same text. @param {any} app @param {Snapshot} snapshot */
export function takeTokens(app, { text, status, error }) {
  if (!text.startsWith(app.text) && !app.text.startsWith(text)) app.fail(new Error(`the text has changed to ${text}`));
  const tokens = text.slice(app.text.length).match(/\S+ /g) ?? [];
  for (const token of tokens) app.got(token);
  if (status === "failed" && !app.finished) app.fail(error);
  for (const token of tokens) app.act(token, true);
}

/** Like takeTokens, where nothing would catch the application's own failure. @param {any} app @param {Snapshot} snapshot */
export function takeTokensInEffect(app, snapshot) {
  try {
    takeTokens(app, snapshot);
  } catch (error) {
    if (!(error instanceof Planned)) throw error;
  }
}

/** Reports what the user sees of an answer. @param {any} app @param {Snapshot} snapshot */
export function show(app, { text, status, error }) {
  if (!app.finished) app.report({ view: { text, status, code: error?.code } });
}
