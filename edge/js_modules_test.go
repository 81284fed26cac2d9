//go:build ci

package edge

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pushd/pushd/edge/auth"
)

// jsImport imports names from an entry point of the npm package that /pushd.js does not contain.
func jsImport(t *testing.T, names, file string) string {
	path, err := filepath.Abs(filepath.Join("../protocol/js", file))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("const { %s } = await import(%q);\n", names, path)
}

func TestCreateTokenSignsWithTheSecretThatANodeReadsFirst(t *testing.T) {
	const other = "another secret of thirty-two bytes"
	wide := []byte{0xff, 0xfe}
	for _, c := range []byte(testSecret + "\r\n") {
		wide = append(wide, c, 0)
	}
	files := [][]byte{
		[]byte(testSecret), []byte("\ufeff# rotated\r\n\r\n  " + testSecret + " \r\n" + other), []byte("// new\n-----\n; old\n" + testSecret),
		[]byte("#" + other + "\n"), []byte("# caf\xe9\n" + testSecret), wide, []byte("\xff\x01\x02binary\n\x80\x81 secret of 32 bytes"),
	}
	var pairs [][2]any
	for _, file := range files {
		want, err := auth.SignToken(file, auth.TokenSpec{Subject: "ann", Lifetime: time.Hour}, time.Now())
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		pairs = append(pairs, [2]any{file, want})
	}
	cases, _ := json.Marshal(pairs)
	newGuarded(t, "").playScript(jsImport(t, "createToken", "server.js") + fmt.Sprintf("const cases = %s, secret = %q;", cases, testSecret) + `
const { createHmac } = await import("node:crypto");
for (const [encoded, reference] of cases) {
  const file = Buffer.from(encoded, "base64"), signs = (key, token) => token.endsWith(createHmac("sha256", key).update(token.replace(/\.[^.]*$/, "")).digest("base64url"));
  const key = [secret, file.toString().trim(), file].find((key) => signs(key, reference));
  for (const given of key === file || file[0] === 0xff ? [file] : [file, file.toString()]) assert(signs(key, createToken({ secret: given, sub: "ann", cap: [] })), encoded);
}

const claims = (options) => JSON.parse(Buffer.from(createToken({ secret, sub: 7, cap: [], ...options }).split(".")[1], "base64url"));
assert.deepEqual([{}, { ttl: 90 }, { ttl: "15m" }].map(claims).map(({ sub, iat, exp }) => [sub, exp - iat]), [["7", 3600], ["7", 90], ["7", 900]]);
for (const bad of [{ secret: undefined }, { secret: "" }, { secret: "undefined" }, { secret: "# a comment and nothing else" }, { secret: "-----BEGIN PUBLIC KEY-----\n" + secret },
  { sub: undefined }, { sub: "" }, { sub: {} }, { cap: undefined }, { cap: "a=sub" }, { cap: ["a"] }, { cap: new Set(["a=sub"]) }, { cap: { a: "sub" } }, { cap: range(2000).map((i) => "room." + i + "=sub") },
  { ttl: 0 }, { ttl: -1 }, { ttl: NaN }, { ttl: "soon" }, { ttl: Date.now() }, { rate: 0 }, { rate: NaN }, { expiresIn: 60 }]) assert.throws(() => claims(bad), TypeError, JSON.stringify(bad));

for (const cap of [["a=pub,hist"], { a: ["pub", "hist"] }]) {
  const c = new Client({ url, token: createToken({ secret, sub: "zoë", cap }) });
  await c.publish("a", 1);
  assert.equal((await c.history("a")).events[0].sender, "zoë");
  await assert.rejects(c.publish("b", 1), { code: "forbidden" });
}
`)
}

func TestVerifyWebhookAcceptsOnlyFreshSignedRequests(t *testing.T) {
	newSite(t).playScript(jsImport(t, "verifyWebhook", "server.js") + `
const { createHmac, generateKeyPairSync, randomBytes, sign } = await import("node:crypto");
const key = randomBytes(32), pair = generateKeyPairSync("ed25519"), body = '{"é": 1}', now = 1767222000;
Date.now = () => now * 1000;
for (const [secret, signature] of [
  ["whsec_" + key.toString("base64"), (text) => "v1," + createHmac("sha256", key).update(text).digest("base64")],
  ["whpk_" + Buffer.from(pair.publicKey.export({ format: "jwk" }).x, "base64url").toString("base64"), (text) => "v1a," + sign(null, Buffer.from(text), pair.privateKey).toString("base64")],
]) {
  const at = (time) => ({ "Webhook-Id": "msg_1", "webhook-timestamp": String(time), "webhook-signature": "v1,b2xk " + signature("msg_1." + time + "." + body) }), good = at(now);
  for (const headers of [good, new Headers(good), at(now - 300), at(now + 300)]) {
    for (const raw of [body, Buffer.from(body), new TextEncoder().encode(body).buffer]) assert.equal(verifyWebhook(secret + "\n", headers, raw).id, "msg_1");
  }
  for (const headers of [{}, at(now - 301), at(now + 301), at("NaN"), { ...good, "Webhook-Id": "msg_2" }, ...["", "v1,", "v1a,AA==", "v1"].map((text) => ({ ...good, "webhook-signature": text }))]) {
    assert.throws(() => verifyWebhook(secret, headers, body), { code: "bad_signature" });
  }
  assert.throws(() => verifyWebhook(secret, good, body + " "), { code: "bad_signature" });
  assert.throws(() => verifyWebhook(secret, good, JSON.parse(body)), /not parsed JSON/);
  for (const bad of [undefined, "", "whsec_", "whsec_...", "undefined", "whpk_AAAA"]) assert.throws(() => verifyWebhook(bad, good, body), TypeError);
}
`)
}

// jsStreams has contexts that stand for separate processes, and a source that a test feeds.
const jsStreams = `
const logged = [], stops = [], writing = [];
console.error = (...what) => logged.push(what);
const context = (options) => createResumableStreamContext({ client: new Client({ url }), onStop: (id) => stops.push(id), waitUntil: (p) => writing.push(p), ...options });
const all = async (stream) => { const chunks = []; for await (const chunk of await stream) chunks.push(chunk); return chunks; };
const manual = () => { const source = {}, stream = new ReadableStream({ start: (c) => void (source.out = c), cancel: () => void (source.cancelled = true) }); return Object.assign(source, { make: () => stream }); };
const writer = context(), reader = context(), replayer = context({ replayEnded: true });
`

func TestResumableStreamsFollowTheContractOfResumableStream(t *testing.T) {
	newSite(t).playScript(jsImport(t, "createResumableStreamContext", "server.js") + jsStreams + `
assert.deepEqual([await reader.resumeExistingStream("a.*"), await reader.hasExistingStream("a.*")], [undefined, null]);
const a = manual(), own = await writer.createNewResumableStream("a.*", a.make);
assert.equal((await client.history("streams.a~2E~2A")).events.length, 1);
const resumed = await Promise.all([reader.resumeExistingStream("a.*"), reader.resumableStream("a.*", assert.fail, 4)]);
assert.equal(await reader.hasExistingStream("a.*"), true);
await assert.rejects(reader.createNewResumableStream("a.*", assert.fail), { code: "stream_exists" });
const chunks = ["one", "\r\ud83d", "\ude00", "☀".repeat(40000)];
chunks.forEach((chunk) => a.out.enqueue(chunk));
a.out.close();
await Promise.all(writing);
const text = chunks.join("");
assert.deepEqual((await Promise.all([own, ...resumed, replayer.resumeExistingStream("a.*")].map(all))).map((got) => got.join("")), [text, text, text.slice(4), text]);
assert.deepEqual([await reader.resumeExistingStream("a.*"), await reader.resumableStream("a.*", assert.fail), await reader.hasExistingStream("a.*")], [null, null, "DONE"]);
await assert.rejects(reader.createNewResumableStream("a.*", assert.fail), { code: "stream_exists" });

const idle = manual(), watching = all(await writer.createNewResumableStream("idle", idle.make));
await reader.stop("idle");
await reader.stop("early");
assert.deepEqual([await watching, await Promise.all(writing) && await writer.createNewResumableStream("early", assert.fail), idle.cancelled, stops], [[], null, true, ["idle", "early"]]);
assert.deepEqual(logged, []);
`)
}

func TestAResumableStreamThatIsIncompleteFailsItsReaders(t *testing.T) {
	newSite(t).playScript(jsImport(t, "createResumableStreamContext", "server.js") + jsStreams + `
async function* broken() { yield "kept"; throw new Error("model failed"); }
const partial = (await writer.createNewResumableStream("broken", () => ReadableStream.from(broken()))).getReader();
assert.equal((await partial.read()).value, "kept");
await assert.rejects(partial.read(), { code: "stream_failed" });
await assert.rejects(all(writer.createNewResumableStream("bytes", () => ReadableStream.from([Uint8Array.of(1)]))), { code: "stream_failed" });
await assert.rejects(writer.createNewResumableStream("throws", () => { throw new RangeError(); }), RangeError);
assert.equal(await reader.hasExistingStream("throws"), "DONE");

let pulled = 0, refuse;
const refusal = new Promise((resolve) => { refuse = resolve; });
const stuck = context({ client: new Client({ url, fetch: (to, init) => (pulled && init.method && !to.includes("/end") ? refusal.then(() => problem(413, "payload_too_large")) : fetch(to, init)) }) });
const endless = await stuck.createNewResumableStream("endless", () => new ReadableStream({ pull: (c) => c.enqueue(String(pulled++)) }));
await client.history("streams.endless");
assert(pulled < 300, "the writer buffered " + pulled);
refuse();
await assert.rejects(all(endless), { code: "stream_failed" });
assert.deepEqual([logged.length, stops.length], [3, 0]);

await context({ prefix: "few" }).createNewResumableStream("long", () => ReadableStream.from(["a", "b", "c"]));
await Promise.all(writing);
await assert.rejects(all(context({ prefix: "few", replayEnded: true }).resumeExistingStream("long")), /policies set 'few\.\*\*'/);

await writer.createNewResumableStream("silent", manual().make);
await assert.rejects(all(context({ silenceMs: 20 }).resumeExistingStream("silent")), { code: "stream_stalled" });
const leaving = new Client({ url }), left = (await context({ client: leaving }).resumeExistingStream("silent")).getReader(), pending = left.read();
await until(() => leaving.state === "open");
await left.cancel();
await until(() => leaving.state === "closed");
assert((await pending).done);
`)
}

func TestResumableStreamsAreReadAsTheirTestVectorsSay(t *testing.T) {
	vectors, err := os.ReadFile("../protocol/wire/testdata/streams.json")
	if err != nil {
		t.Fatal(err)
	}
	newSite(t).playScript(jsImport(t, "createResumableStreamContext", "server.js") + jsStreams + fmt.Sprintf("const { cases } = %s;", vectors) + `
const payload = (event) => (event.data_base64 ? Buffer.from(event.data_base64, "base64") : event.content_type === "application/json" ? JSON.stringify(event.data) : event.data);
const outcomes = await Promise.all(cases.map(async ({ name, events }, i) => {
  for (const event of events) {
    await client[event.end ? "end" : "publish"]("streams." + i, payload(event), { id: event.id, type: event.type, contentType: event.content_type });
  }
  let text = "";
  try {
    for await (const chunk of await replayer.resumeExistingStream(i)) text += chunk;
    return { name, text, error: null };
  } catch (err) {
    return { name, text, error: err.code };
  }
}));
assert(cases.length > 0);
assert.deepEqual(outcomes, cases.map(({ name, text, error }) => ({ name, text, error })));
`)
}

func TestLiveStateMissesNothingBetweenTheLoadAndTheEvents(t *testing.T) {
	newSite(t).playScript(jsImport(t, "LiveState", "live-state.js") + `
console.error = () => {};
for (const via of transports) {
  let rows = [], loads = 0, offline = false, down = true;
  const topic = "few." + via, add = (row) => (rows = [...rows, row], client.publish(topic, row));
  const c = new Client({ url, fetch: (to, init) => (offline ? Promise.reject(new Error("offline")) : fetch(to, init)),
    WebSocket: class extends WebSocket { constructor(to, protocols) { if (offline) throw new Error("offline"); super(to, protocols); } } });
  await add("old");
  const live = new LiveState(c, topic, {
    via,
    pollMs: 20,
    load: async () => {
      if (down) throw new Error("database down");
      const read = rows;
      if (++loads === 1) await add("during");
      return read;
    },
    reduce: (state, { data }) => (data === "poison" ? assert.fail() : [...state, data]),
  });
  const settles = async (count) => {
    await until(() => loads === count && live.snapshot.status === "live" && live.snapshot.state.join() === rows.join(), [via, count]);
    assert.equal(live.snapshot.error, undefined);
  };
  await until(() => live.snapshot.error?.message === "database down");
  down = false;
  await settles(1);
  offline = true;
  for (const sub of c.subscriptions) sub.restart();
  for (const i of range(5)) await add(i);
  offline = false;
  await settles(2);
  await add("poison");
  await settles(3);
  await add("later");
  await settles(3);
  c.close();
  assert.deepEqual(live.snapshot, { state: undefined, status: "closed", error: undefined });

  await client.end(topic);
  const [ended, refused] = [topic, "a..b"].map((name) => new LiveState(c, name, { via, load: () => "final", reduce: assert.fail }));
  await until(() => ended.snapshot.status === "closed" && refused.snapshot.status === "closed");
  assert.deepEqual([ended.snapshot.state, refused.snapshot.error.code], ["final", "bad_topic"]);
}
`)
}

func TestCreateTokenRejectsThePermissionsThatANodeRejects(t *testing.T) {
	newGuarded(t, "").playScript(jsImport(t, "createToken", "server.js") + fmt.Sprintf("const secret = %q;", testSecret) + `
const { createHmac } = await import("node:crypto");
const sign = (cap) => {
  const text = [{ alg: "HS256" }, { cap, exp: 9999999999 }].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return text + "." + createHmac("sha256", secret).update(text).digest("base64url");
};
const patterns = ["", "a b", "a..b", "a.", "a.**.b", "a*", "é", "a|b", "{sub}", "a\n", "a=b", "*.a.**", "$", "$*", "$*.a", "$**", "$**.a", "$a.**", "a.$b", "x".repeat(255), "x".repeat(256)];
const entries = ["a=subscribe", "a=Sub", "a=", "a=,", "a= sub", " a=sub, pub;", "a=sub b", "a=sub,pub,hist,pres,end,own,admin,*"];
for (const cap of [...patterns.flatMap((p) => [[p + "=sub"], { [p]: ["sub"] }]), ...entries.map((entry) => [entry]), { a: [] }, { a: ["read"] }, { a: [1] }, { a: ["sub,pub"] },
  ...[512, 513].map((n) => range(n).map((i) => i + "=sub"))]) {
  const { code } = await new Client({ url, token: sign(cap) }).history("a").catch((err) => err), create = () => createToken({ secret, sub: "ann", cap });
  (code === "bad_token" ? assert.throws : assert.doesNotThrow)(create, TypeError, JSON.stringify(cap));
}
`)
}

func TestAStreamThatItsWriterCannotEndFailsItsReaders(t *testing.T) {
	newGuarded(t, "").playScript(jsImport(t, "createResumableStreamContext, createToken", "server.js") + jsStreams + fmt.Sprintf("const secret = %q;", testSecret) + `
const limited = context({ client: new Client({ url, token: createToken({ secret, sub: "w", cap: ["streams.*=pub,sub,hist"] }) }), silenceMs: 10000 });
for (const stream of [await limited.createNewResumableStream("a", () => ReadableStream.from(["kept"])), await limited.resumeExistingStream("a")]) {
  const chunks = stream.getReader();
  assert.equal((await chunks.read()).value, "kept");
  await assert.rejects(chunks.read(), { code: "stream_failed" });
}
assert.deepEqual(logged.map(([, err]) => err.code), ["forbidden"]);
`)
}

func TestAClosedSubscriptionDoesNotWaitForItsResponse(t *testing.T) {
	newSite(t).playScript(`
const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
const block = new TextEncoder().encode('data: {"data":1}\n\n');
const stuck = new Client({ url, fetch: async () => new Response(new ReadableStream({ start: (c) => c.enqueue(block) }), { headers: { "Content-Type": "text/event-stream" } }) });
for (const when of [(close) => close(), setImmediate]) {
  const sub = stuck.subscribe("a", { via: "sse", onEvent: () => when(() => sub.close()) });
  await until(() => sub.closed);
  await new Promise(setImmediate);
  assert.deepEqual([sub.state, timers()], ["closed", 0]);
}
`)
}
