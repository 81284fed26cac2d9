// A push service and a browser made of npm's http_ece and jose. Its arguments are a node's URL and the node's VAPID subject.
import assert from "node:assert/strict";
import { createECDH, randomBytes } from "node:crypto";
import { on, once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import ece from "http_ece";
import { importJWK, jwtVerify } from "jose";

const [node, subject] = process.argv.slice(2);
const service = createServer().listen(0, "127.0.0.1");
await once(service, "listening");
const origin = `http://127.0.0.1:${service.address().port}`, requests = on(service, "request", { signal: AbortSignal.timeout(60000) });

async function call(path, type, body) {
  const response = await fetch(node + path, type && { method: "POST", headers: { "Content-Type": type }, body });
  const text = await response.text();
  assert(response.ok, `${path}: ${text}`);
  return JSON.parse(text);
}

async function verifyToken(authorization, publicKey) {
  const [, token, key] = /^vapid t=([\w.-]+), ?k=([\w-]+)$/.exec(authorization);
  assert.equal(key, publicKey);
  const point = Buffer.from(key, "base64url"), [x, y] = [1, 33].map((at) => point.toString("base64url", at, at + 32));
  const options = { algorithms: ["ES256"], audience: origin, subject, requiredClaims: ["exp"] };
  const { payload } = await jwtVerify(token, await importJWK({ kty: "EC", crv: "P-256", x, y }, "ES256"), options);
  assert(payload.exp <= Date.now() / 1000 + 24 * 3600, "RFC 8292 allows 24 hours");
}

const browser = createECDH("prime256v1"), auth = randomBytes(16).toString("base64url");
const subscription = { endpoint: origin + "/push/1", expirationTime: null, keys: { p256dh: browser.generateKeys("base64url"), auth } };
const { public_key: publicKey } = await call("/v1/webpush");
await call("/v1/topics/notify.ann/devices", "application/json", JSON.stringify(subscription));

const payloads = [
  ["application/json", Buffer.from('{"title":"Zoë <b>&</b> 🎉","n":12345678901234567890}')],
  ["text/plain", Buffer.from('a "quoted"\nline')],
  ["application/octet-stream", Buffer.from([0, 255, 2, 0, 0])], // ends like padding
  ["text/plain", Buffer.alloc(3993, "x")],
];
const salts = new Set();
for (const [type, payload] of payloads) {
  await call("/v1/topics/notify.ann/events", type, payload);
  const [request, response] = (await requests.next()).value, body = await buffer(request);
  response.writeHead(201).end();
  assert.deepEqual([request.method, request.url, request.headers["content-encoding"]], ["POST", "/push/1", "aes128gcm"]);
  assert(body.length <= 4096, `the body has ${body.length} bytes`);
  await verifyToken(request.headers.authorization, publicKey);
  assert.deepEqual(ece.decrypt(body, { version: "aes128gcm", privateKey: browser, authSecret: auth }), payload);
  salts.add(body.toString("hex", 0, 16));
}
assert.equal(salts.size, payloads.length, "each message has its own salt");
service.close();
service.closeAllConnections();
