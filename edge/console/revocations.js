// The revocations page: revoked users and tokens.
import { api, ask, button, field, h, notify, pager, put, repeat, table, when } from "./page.js";
import { rowLimit } from "./scan.js";

/** @typedef {{sub?: string, jti?: string, before: string, until?: string}} Revocation */

const PATH = "/v1/revocations";
const HOUR_MS = 3600000;
const CLAIMS = [["sub", "User (sub)"], ["jti", "Token (jti)"]];
const HOURS = [["", "Never"], ["1", "In 1 hour"], ["24", "In 24 hours"], ["168", "In 7 days"], ["720", "In 30 days"], ["8760", "In 1 year"]];

/** @param {Revocation} r */
const nameOf = ({ sub, jti }) => (sub ? `user ${sub}` : `token ${jti}`);

/** @param {HTMLElement} main @param {{query: URLSearchParams, signal: AbortSignal}} page */
export function show(main, { query, signal }) {
  const list = h("div"), claim = query.get("claim") === "jti" ? "jti" : "sub", id = query.get("id")?.trim() ?? "";
  const params = new URLSearchParams(id ? { [claim]: id } : { limit: String(rowLimit(query)), after: query.get("after") ?? "" });
  const load = async () => {
    /** @type {{revocations: Revocation[], next?: string}} */
    const { revocations, next } = await api(`${PATH}?${params}`, { signal });
    put(list, table("Revocations", ["ID", "Type", "Issued before", "Expires", ""], revocations.map((r) => [
      h("code", {}, r.sub ?? r.jti), r.sub ? "user" : "token", when(r.before), when(r.until) || "never",
      button("Remove…", () => remove(r).then(load), { danger: true, "aria-label": `Remove the revocation of ${nameOf(r)}…` }),
    ]), id ? "No revocation has this ID." : query.get("after") ? "No more revocations." : "No revocations."), pager("#/revocations", query, next));
  };
  const onsubmit = (/** @type {Event} */ e) => {
    e.preventDefault();
    location.hash = "#/revocations?" + new URLSearchParams({ claim: form.elements.claim.value, id: form.elements.exact.value });
  };
  const form = h("form.bar", { role: "search", onsubmit },
    field({ name: "exact", label: "Exact ID", type: "search", value: id }), field({ name: "claim", label: "Type", value: claim, options: CLAIMS }),
    h("button", {}, "Search"), button("Revoke…", () => revoke().then(load), { main: true }));
  put(main, h("h1", {}, "Revocations"), h("p", {}, "A revocation invalidates the tokens issued so far for a user, or one token. It does not affect API keys or webhooks."), form, list);
  repeat(signal, 5000, list, load);
}

/** Asks which tokens to revoke. @param {string} [sub] the user to begin with */
export async function revoke(sub = "") {
  const stored = await ask({
    title: "Revoke tokens", action: "Revoke", danger: true,
    text: "Every node rejects these tokens and closes their connections. Tokens issued afterwards are valid, so your backend decides whether the user can reconnect.",
    fields: [
      { name: "claim", label: "Type", options: CLAIMS },
      { name: "exact", label: "ID", value: sub, required: true, hint: "The exact value of the claim." },
      { name: "hours", label: "Revocation expires", options: HOURS, hint: "Choose a time after the last affected token expires, or that token becomes valid again." },
    ],
    run: (/** @type {Record<string, string>} */ { claim, exact, hours }) =>
      api(PATH, { method: "POST", body: { [claim]: exact === sub ? sub : exact.trim(), until: hours ? new Date(Date.now() + Number(hours) * HOUR_MS) : undefined } }),
  });
  if (stored) notify(`Revoked ${nameOf(stored)}.`);
}

/** @param {Revocation} r */
async function remove(r) {
  const removed = await ask({
    title: `Remove the revocation of ${nameOf(r)}?`, action: "Remove revocation", danger: true, text: "Its unexpired tokens become valid again.",
    run: () => api(`${PATH}?${new URLSearchParams(r.sub ? { sub: r.sub } : { jti: r.jti ?? "" })}`, { method: "DELETE" }),
  });
  if (removed) notify(`Removed the revocation of ${nameOf(r)}.`);
}
