// Tokens: what a token says, and what the node lets its owner do.
import { Client } from "../pushd.js";
import { SERVER, badge, button, client, facts, failure, field, h, put, table, useToken, when } from "./page.js";

const RIGHTS = { sub: "subscribe", hist: "read history", pub: "publish", pres: "read presence", end: "end topics", own: "manage own webhooks", pull: "pull events", push: "manage devices", admin: "manage", "*": "all" };
const AREAS = { $cluster: "the cluster, connections and statistics", $topics: "topics", $webhooks: "webhooks", $consumers: "consumers", $policies: "policies", $revocations: "revocations", $metrics: "metrics", $keys: "keys" };
const NO_SUCH_OFFSET = Number.MAX_SAFE_INTEGER; // no topic has so many events, so nothing is stored

export function show(main) {
  const result = h("div", { role: "status" });
  const form = h("form", { onsubmit: (e) => { e.preventDefault(); examine(form, result); } },
    field({ name: "token", label: "Token", type: "password", required: !client.token, hint: client.token && "Leave empty to inspect the token that you signed in with." }),
    h("div.bar", {}, field({ name: "topic", label: "Test topic", value: "hello" }), h("button.main", {}, "Inspect")));
  put(main, h("h1", {}, "Tokens"), h("p", {}, "Paste a token to decode its claims and test its permissions on this node. Nothing is published or changed."), form, result);
}

async function examine(form, result) {
  const token = form.elements.token.value.trim() || client.token, topic = form.elements.topic.value.trim();
  const other = new Client({ url: SERVER, token });
  put(result, h("p.quiet", {}, "Checking…"));
  try {
    const tried = await Promise.all(trials(other, topic).map(async ([what, ask, expected]) => [what, await verdict(ask, expected)]));
    put(result, ...claims(token), h("section", {}, h("h2", {}, "Effective permissions"), table("Permissions", ["Operation", "Allowed", "Reason"], tried.map(([what, [text, level, why]]) => [what, badge(text, level), why]))),
      button("Sign in with this token", async () => { useToken(token); location.hash = "#/"; }));
  } catch (err) {
    put(result, failure(err));
  }
}

/** One request per permission. None changes anything: writes are invalid, and list the error codes that follow a passed permission check. */
function trials(other, topic) {
  const path = `/v1/topics/${encodeURIComponent(topic)}`;
  const areas = { $cluster: "/v1/cluster", $topics: "/v1/topics?limit=1", $consumers: "/v1/consumers?limit=1", $policies: "/v1/policies", $revocations: "/v1/revocations?limit=1" };
  return [
    [`subscribe to ${topic}`, () => other.request(`${path}/events?after=latest`)],
    [`read history of ${topic}`, () => other.request(`${path}/events?after=earliest&limit=1`)],
    [`publish to ${topic}`, () => other.publish(topic, "", { ifMatch: NO_SUCH_OFFSET, tries: 1 }), ["topic_ended"]],
    [`end ${topic}`, () => other.request(`${path}/end`, { method: "POST", headers: { "Pushd-Ack": "none", "If-Match": `"${NO_SUCH_OFFSET}"` } }), ["bad_request"]],
    [`read presence of ${topic}`, () => other.request(`${path}/presence?count_only=1`)],
    ["manage own webhooks", () => other.request("/v1/webhooks?limit=1")],
    ["manage all webhooks", () => other.request("/v1/webhooks", { method: "POST", headers: { "Content-Type": "application/json" }, body: '{"verify":false}' }), ["bad_request", "bad_topic"]],
    ...Object.entries(areas).map(([area, at]) => [`manage ${AREAS[area]}`, () => other.request(at)]),
  ];
}

async function verdict(ask, expected = []) {
  try {
    await ask();
  } catch (err) {
    if (err.status === 401 || err.status === 403) return ["no", "bad", err.message];
    if (err.status !== 412 && !expected.includes(err.code)) return ["unknown", "warn", err.message]; // 412: the right is there, the offset is not
  }
  return ["yes", "good", ""];
}

/** The [pattern, permissions] pairs of a cap claim: an object, a list such as ["chat.**=sub,pub"], or the JSON text of either. */
function grants(cap) {
  try {
    if (typeof cap === "string") cap = JSON.parse(cap);
    if (!Array.isArray(cap)) return Object.entries(cap ?? {});
    return cap.map((entry) => /^(.*)=(.*)$/.exec(entry)).map(([, pattern, rights]) => [pattern, rights.split(",")]);
  } catch {
    return []; // the node's responses say what is wrong with it
  }
}

/** What the token itself says; an API key says nothing. */
function claims(token) {
  let c;
  try {
    const part = token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/");
    c = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(part), (ch) => ch.charCodeAt(0))));
  } catch {
    return [h("p", {}, "This is not a JSON Web Token. It may be an API key, which has no claims.")];
  }
  const ended = c.exp && c.exp * 1000 < Date.now();
  return [h("section", {}, h("h2", {}, "Claims"),
    facts([["User", c.sub], ["Token ID", c.jti], ["Issued", when(c.iat * 1000)],
      ["Rate limit", c.rate === undefined ? "" : `${JSON.stringify(c.rate)} events/s per node`],
      ["Expires", c.exp ? [when(c.exp * 1000), " ", ended ? badge("expired", "bad") : ""] : badge("no exp claim: rejected", "bad")], ["Issuer", c.iss], ["Audience", [c.aud ?? []].flat().join(", ")]]),
    table("Granted permissions", ["Topics", "Permissions"], grants(c.cap).map(([pattern, rights]) => [AREAS[pattern] ? `${pattern} (${AREAS[pattern]})` : pattern, [rights].flat().map((r) => RIGHTS[r] ?? r).join(", ")]), "The cap claim grants no permissions. The node may grant some by default, by role or from another claim."))];
}
