// Tokens, webhook secrets and resumable streams. key-files.json has key files, and the secret that a node reads from each.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createResumableStreamContext, createToken, revokeTokens, verifyWebhook } from "@pushd/client/server";
import { assertLogged, client, logged, secret, until } from "./fixture.mjs";

const token = (options) => createToken({ secret, sub: "ann", cap: [], ...options });
const context = (options) => createResumableStreamContext({ client, replayEnded: true, ...options });

async function text(stream) {
  let all = "";
  for await (const chunk of await stream) all += chunk;
  return all;
}

test("createToken warns of a secret that says where the secret is", () => {
  for (const key of ["/run/secrets/auth.key", "AUTH_SIGNING_SECRET", `"${secret}"`]) token({ secret: key });
  assertLogged(/name of a file or a variable/, /quotes/);
});

test("createToken warns of a published sample", () => {
  token({ secret: "your dog knows the secret of the garden" });
  assertLogged();
  for (const key of ["replace-this-with-a-long-random-secret-value", "change-me-in-production-please-0000", "your-super-secret-jwt-token-with-at-least-32-characters-long"]) token({ secret: key });
  assertLogged(/published sample/);
});

test("createToken signs with a node's secret, or throws", () => {
  for (const { file, key } of JSON.parse(readFileSync("key-files.json"))) {
    if (!key) {
      assert.throws(() => token({ secret: file }), /TypeError: createToken: secret/, file);
      continue;
    }
    const [, signed, signature] = /(.*)\.(.*)/.exec(token({ secret: Buffer.from(file) }));
    assert.equal(signature, createHmac("sha256", key).update(signed).digest("base64url"), file);
  }
  assert.deepEqual(logged, []);
});

test("one entry of cap is one pattern", () => {
  for (const room of ["a=sub $**=admin b", "a=sub,$**=admin,b", "a=sub;$**=admin;b", "a=sub\n$**=admin\u0085b"]) {
    for (const cap of [[`chat.${room}=sub`], { [`chat.${room}`]: ["sub"] }]) assert.throws(() => token({ cap }), /TypeError.*escapeSegment/);
  }
});

test("claims that a node would read differently are refused", async () => {
  const inAnHour = Math.floor(Date.now() / 1000) + 3600;
  for (const ttl of [inAnHour, String(inAnHour)]) assert.throws(() => token({ ttl }), /Unix time/);
  for (const bad of [{ ttl: new Date() }, { rate: true }, { rate: null }, { sub: 2 ** 60 }, { sub: "\ud800" }, { iss: 1 }, { aud: [1] }, { jti: {} }, { info: new Set([1]) }]) {
    assert.throws(() => token(bad), new RegExp("TypeError: createToken: " + Object.keys(bad)));
  }
  class RowID { toString() { return "row-1"; } }
  assert.equal(JSON.parse(Buffer.from(token({ jti: new RowID() }).split(".")[1], "base64url")).jti, "row-1");
  for (const ttl of [30 * 86400, "3650d", 86400000]) token({ ttl });
  assertLogged(/ttl is in seconds/);
  await assert.rejects(revokeTokens(client, { sub: "ann", before: new Date(NaN) }), /before must be/);
});

test("verifyWebhook judges a secret after its prefix", () => {
  for (const bad of ["your_webhook_secret", "x".repeat(32), "X".repeat(44), "$(pushctl keygen)", "${WEBHOOK_SECRET}"]) {
    for (const prefix of ["whsec_", "whpk_", ""]) assert.throws(() => verifyWebhook(prefix + bad, {}, ""), /TypeError.*placeholder/);
  }
  assert.throws(() => verifyWebhook("whsec_" + btoa(secret), new Request("http://a"), ""), /headers must be/);
});

test("keyPrefix separates tenants, and is never ignored", async () => {
  for (const keyPrefix of ["acme", "app:globex"]) await context({ keyPrefix }).createNewResumableStream("1", () => ReadableStream.from([keyPrefix]));
  for (const prefix of ["acme", "app:globex"]) assert.equal(await text(context({ prefix }).resumeExistingStream("1")), prefix);
  for (const bad of [{ keyPrefix: "*" }, { keyPrefix: "" }, { prefix: "a", keyPrefix: "b" }, { namespace: "a" }]) assert.throws(() => context(bad), TypeError);
  context({ publisher: {}, subscriber: {} });
  assertLogged(/unknown option "publisher"/, /unknown option "subscriber"/);
});

test("skipCharacters is read as in resumable-stream", async () => {
  const streams = context({ silenceMs: Infinity });
  await streams.createNewResumableStream("skip", () => ReadableStream.from(["ab", "cd"]));
  for (const [skip, want] of [[NaN, "abcd"], [null, "abcd"], ["3", "d"]]) assert.equal(await text(streams.resumeExistingStream("skip", skip)), want);
  await assert.rejects(streams.resumeExistingStream("skip", -1), /skipCharacters must be/);
});

test("heartbeats restart the timers of a silent writer's readers", async (t) => {
  // The writer's interval passes at once, and a reader's limit never.
  const silenceMs = 36004, limits = [], { setTimeout } = globalThis;
  t.mock.method(globalThis, "setTimeout", (run, ms) => (ms === silenceMs ? void limits.push(run) : setTimeout(run, ms === silenceMs / 4 ? 5 : ms)));
  let source, beat;
  await context({ silenceMs }).createNewResumableStream("tool", () => new ReadableStream({ start: (controller) => void (source = controller) }));
  const readers = Promise.all([silenceMs, Infinity].map((limit) => text(context({ silenceMs: limit }).resumeExistingStream("tool"))));
  client.subscribe("streams.tool", { types: "heartbeat", onEvent: ({ offset, data }) => (beat ??= [offset, data]) });
  await until(() => limits.length > 5 && beat);
  source.enqueue("result");
  source.close();
  assert.deepEqual([await readers, beat], [["result", "result"], [undefined, ""]]);
  assert.equal((await client.history("streams.tool")).events.length, 3);
});
