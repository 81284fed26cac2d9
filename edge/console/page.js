// What all pages of the console use: requests, elements, tables, dialogs.
import { Client } from "../pushd.js";

export const SERVER = new URL("..", import.meta.url).href; // the console may stand below a proxy's path
const TOKEN_KEY = "pushd.token " + SERVER;
export const client = new Client({ url: SERVER });
/** @type {Record<string, string>} */
export const TRANSPORTS = { websocket: "WebSocket", sse: "SSE", long_poll: "Long poll", http: "Other HTTP" };
const TOKEN_COMMAND = "pushctl token --auth-hs256-key-file auth.key --sub operator --cap '**=*' --cap '$**=*'";
const ACTION_MS = 30000; // a webhook's endpoint may take long to answer a test
let asking = null; // the dialog for a token, while it is open
let declined = false; // the user closed that dialog without a token

/** Makes an element. Properties that begin with "on" are listeners, others are attributes; false and undefined are left out. */
export function h(tag, props = {}, ...children) {
  const [name, ...classes] = tag.split(".");
  const el = document.createElement(name);
  if (classes.length) el.className = classes.join(" ");
  for (const [key, value] of Object.entries(props)) {
    if (key.startsWith("on")) el.addEventListener(key.slice(2), value);
    else if (value !== undefined && value !== false && value !== null) el.setAttribute(key, value === true ? "" : value);
  }
  el.append(...children.flat().filter((c) => c !== null && c !== undefined && c !== false));
  return el;
}

/** Replaces what an element shows. What is the same stays, so that a selection and the focus survive a refresh. */
export function put(el, ...children) {
  const next = children.flat().filter(Boolean);
  if (next.length === el.childNodes.length && next.every((n, i) => n.isEqualNode?.(el.childNodes[i]))) return;
  const controls = () => [...el.querySelectorAll("a, button, input, select, summary")];
  const focused = controls().indexOf(document.activeElement);
  el.replaceChildren(...next);
  if (focused >= 0) controls()[focused]?.focus({ preventScroll: true });
}

/** Runs a request. If the node wants a token, the user is asked for one, and the request runs again. */
export async function withToken(request) {
  for (;;) {
    const used = client.token;
    try {
      return await request();
    } catch (err) {
      if (err.status !== 401) throw err;
      if (client.token === used && (declined || !(await changeToken(reason(err))))) throw err;
    }
  }
}

/** Asks the API and returns the JSON of its answer. @param {string} path @param {{method?: string, body?: unknown, signal?: AbortSignal, timeoutMs?: number}} [options] */
export function api(path, { method = "GET", body, signal, timeoutMs } = {}) {
  const json = body === undefined ? {} : { body: JSON.stringify(body), headers: { "Content-Type": "application/json" } };
  return withToken(async () => {
    const response = await client.request(path, { method, signal, ...json }, method === "GET" ? timeoutMs : ACTION_MS);
    return response.body === null ? null : response.json(); // the client's json() keeps 64-bit integers
  });
}

/** Sets the token and keeps it in the tab's session storage; "" signs out. Without an argument, it restores the stored token. */
export function useToken(token) {
  client.token = token ?? "";
  try {
    if (token === undefined) client.token = sessionStorage.getItem(TOKEN_KEY) ?? "";
    else if (token) sessionStorage.setItem(TOKEN_KEY, token);
    else sessionStorage.removeItem(TOKEN_KEY);
  } catch {
    // Where the browser blocks storage, the token lasts until a reload.
  }
  declined = token === "";
  document.getElementById("use-token").textContent = client.token ? "Sign out" : "Sign in";
  dispatchEvent(new Event("tokenchange"));
}

/** Asks the user for a token; the result is false if they gave none. */
export function changeToken(why = "") {
  return asking ??= ask({
    title: "Sign in",
    text: [why && h("p", {}, why), h("p", {}, "The console keeps the token until you sign out or close this tab. To create one with all permissions, run this with the node's key file:"), h("pre.command", {}, TOKEN_COMMAND)],
    fields: [{ name: "token", label: "Token or API key", type: "password", required: true, pattern: "\\s*[ -~]+\\s*", title: "ASCII characters only" }],
    action: "Sign in",
  }).then((values) => {
    declined = !values;
    if (values) useToken(values.token.trim());
    return !!values;
  }).finally(() => { asking = null; });
}

/**
 * Opens a dialog. run gets the values of its fields. If run fails, the dialog says why and stays open. The result is what run
 * returned, or null if the user cancelled.
 * @param {{title: string, text?: unknown, fields?: object[], action: string, danger?: boolean, cancel?: string, run?: (values: any) => unknown}} spec
 */
export function ask({ title, text, fields = [], action, danger = false, cancel = "Cancel", run = (values) => values }) {
  return new Promise((resolve) => {
    let result = null;
    const failed = h("div"), submit = h(danger ? "button.danger" : "button.main", {}, action);
    const form = h("form", { onsubmit: async (e) => {
      e.preventDefault();
      submit.disabled = true;
      try {
        result = await run(Object.fromEntries(new FormData(form))) ?? true;
        dialog.close();
      } catch (err) {
        put(failed, failure(err));
        submit.disabled = false;
      }
    } },
    h("h2", { id: "dialog-title" }, title), [text].flat().map((t) => (typeof t === "string" && t ? h("p", {}, t) : t || null)), fields.map(field), failed,
    h("div.actions", {}, cancel && h("button", { type: "button", onclick: () => dialog.close() }, cancel), submit));
    const dialog = h("dialog", { "aria-labelledby": "dialog-title", onclose: () => { dialog.remove(); resolve(result); } }, form);
    document.body.append(dialog);
    dialog.showModal();
  });
}

/** A labelled field: an input, or a select if it has options. @param {Record<string, any>} spec */
export function field({ name, label, value = "", options, hint, ...rest }) {
  const plain = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  const control = options
    ? h("select", { name, ...rest }, options.map((o) => { const [v, text] = [o].flat(); return h("option", { value: v, selected: v === value }, text ?? v); }))
    : h("input", { name, value, ...plain, ...rest });
  return h("label", {}, label, control, hint && h("small", {}, hint));
}

/** Says how an action went. */
export function notify(text, bad = false) {
  const el = document.getElementById("notice");
  el.textContent = text;
  el.className = bad ? "shown bad" : "shown";
  clearTimeout(notify.timer);
  notify.timer = setTimeout(function hidesNotice() { el.className = ""; el.textContent = ""; }, 8000);
}

/** A button whose work may fail; it can't be pressed again until that is done. @type {(label: string, work: () => unknown, props?: Record<string, unknown>) => HTMLButtonElement} */
export function button(label, work, { danger = false, main = false, ...props } = {}) {
  const el = h(danger ? "button.danger" : main ? "button.main" : "button", { type: "button", ...props, onclick: async () => {
    el.disabled = true;
    try {
      await work();
    } catch (err) {
      if (err.name !== "AbortError") notify(err.message, true); // the user has left the page
    } finally {
      el.disabled = false;
      if (document.activeElement === document.body) el.focus({ preventScroll: true }); // a disabled button loses the focus
    }
  } }, label);
  return el;
}

export function failure(err) {
  const more = err.status === 401 ? (client.token ? " Sign out, then sign in with a valid token." : " Sign in to continue.") : err.status === 403 ? " Sign in with a token that has this permission." : "";
  return h("p.failure", { role: "alert" }, more ? reason(err).replace(/\.?$/, ".") + more : reason(err));
}

/** What the server says of a missing token is for programs. */
const reason = (err) => err.code === "unauthorized" ? "This node requires authentication." : err.message;

/** Calls load now and after each pause until the page is left. What it throws is shown in box. */
export async function repeat(signal, ms, box, load) {
  let timer, next;
  signal.addEventListener("abort", () => { clearTimeout(timer); next?.(); }); // one for all pauses: a page may stay open for weeks
  while (!signal.aborted) {
    if (!document.hidden) {
      try {
        await load();
      } catch (err) {
        if (!signal.aborted) put(box, failure(err));
      }
    }
    await new Promise((done) => { next = done; timer = setTimeout(done, ms); });
  }
}

const AMOUNT = /^[\d.,]+( [a-zA-Z]+)?$/; // such as 1,204 or 3.5 KiB
const SHORT = 25; // characters that stay on one line

/** A table that scrolls sideways where it is too wide. Columns of amounts are aligned to the right; empty ones are left out. @type {(label: string, heads: string[], rows: unknown[][], empty?: unknown) => HTMLElement} */
export function table(label, heads, rows, empty = "None.") {
  if (!rows.length) return h("p.empty", {}, empty);
  const classes = heads.map((_, i) => (i && rows.every((r) => AMOUNT.test(r[i])) ? ".amount" : rows.every((r) => !r[i] || (typeof r[i] === "string" && r[i].length < SHORT)) ? ".short" : ""));
  const row = (tag, cells, props) => h("tr", {}, cells.map((c, i) => rows.some((r) => r[i]) && h(tag + classes[i], props ?? { "data-label": i > 0 && heads[i] }, ...[c || (props ? h("span.unseen", {}, "Actions") : [])].flat())));
  return h("div.scroll", { role: "region", "aria-label": label, tabindex: "0" }, h("table", {},
    h("thead", {}, row("th", heads, { scope: "col" })), h("tbody", {}, rows.map((cells) => row("td", cells)))));
}

/** Buttons that lead to the first page of a list and to the next one. page is the list's address. */
export function pager(page, query, next) {
  const to = (after) => { const q = new URLSearchParams(query); q.delete("after"); if (after) q.set("after", after); return `${page}?${q}`; };
  return (next || query.get("after")) && h("p.actions", {}, query.get("after") && h("a.button", { href: to("") }, "First page"), next && h("a.button", { href: to(next) }, "Next page"));
}

/** A list of names and values; those without a value are left out. */
export function facts(pairs) {
  return h("dl.facts", {}, pairs.filter(([, v]) => v !== undefined && v !== null && v !== "").map(([name, v]) => h("div", {}, h("dt", {}, name), h("dd", {}, ...[v].flat()))));
}

export const badge = (text, level) => h(`span.badge.${level}`, {}, text);
export const number = (n) => Number(n).toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 });
export const count = (n, one, many = one + "s") => `${number(n)} ${n === 1 ? one : many}`;
export const when = (t) => (t ? new Date(t).toLocaleString("sv").replace(new Date().toLocaleDateString("sv") + " ", "") : ""); // 2026-12-17 20:50:48; only the time if that is today
export const topicLink = (topic) => h("a", { href: "#/topics/" + encodeURIComponent(topic) }, topic);

export function bytes(n) {
  const units = ["bytes", "KiB", "MiB", "GiB", "TiB"];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${number(n)} ${units[i]}`;
}

export function duration(ms) {
  if (ms < 1000) return `${number(ms)} ms`;
  const s = ms / 1000;
  return s < 120 ? `${number(s)} s` : s < 7200 ? `${number(s / 60)} min` : s < 172800 ? `${number(s / 3600)} h` : `${number(s / 86400)} days`;
}
