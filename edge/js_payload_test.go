//go:build ci

package edge

import "testing"

func TestTheJavaScriptClientChangesNoInteger(t *testing.T) {
	newSite(t).playScript(`
const id = "820982911946154509", json = { contentType: "application/json" };
const numbers = ["9007199254740992", "820982911946154500", "0.12345678901234567890", "12345678901234567890.5", "1234567890123456789e2", "1e-1234567890123456789"];
const strings = [id, "-" + id, "9007199254740993", "1152921504606846976", "1" + "0".repeat(21), "9".repeat(400)];
const texts = [" " + id, '":' + id + ',"', "\\", '"'.repeat(20000)];
const payload = "[" + [...texts.map((text) => JSON.stringify(text)), ...strings, ...numbers].join(", ") + "]", want = [...texts, ...strings, ...numbers.map(Number)];
` + jsEachTransport + `
  const c = await connect(), sub = await watch(c, t, { via });
  await client.publish(t, payload, json);
  await client.publish(t, id, json);
  await sub.want(want, id);
  c.close();
}
assert.deepEqual(await stored("wstrue"), [want, id]);
assert.equal((await (await client.request("/v1/topics/wstrue/events?after=-1")).json()).events[0].data, id);
`)
}

func TestJavaScriptReceivesABinaryTypeAsBytes(t *testing.T) {
	newSite(t).playScript(`
const payloads = [[], [8, 1], [13, 10], [8, 0x96, 1]].map((bytes) => Uint8Array.from(bytes));
for (const via of transports) {
  const sub = await watch(client, via, { via });
  for (const data of payloads) await client.publish(via, data, { contentType: "application/x-msgpack" });
  await sub.want(...payloads);
  sub.close();
}
`)
}

func TestJavaScriptSubscriptionsSkipPlaceholdersUnlessTheyNameThem(t *testing.T) {
	newSite(t).playScript(`
for (const data of ["secret", "kept"]) await client.publish("room", data);
const last = await client.publish("room", "secret");
await client.erase([last, { ...last, offset: 1 }]);
assert.deepEqual(await stored("room"), [{}, "kept", {}]);
const { cursor } = await client.history("room");
` + jsEachTransport + `
  const c = await connect(), options = { via, after: "earliest" };
  assert.equal((await first(c.subscribe("room", options))).data, "kept");
  await (await watch(c, "room", { ...options, types: ["*", "pushd.erased"] })).want({}, "kept", {});
  await (await watch(c, "room", { ...options, types: "pushd.*" })).want({}, {});
  const sub = await watch(c, "room", options);
  await until(() => sub.cursor === cursor);
  await sub.want("kept");
  c.close();
}
`)
}
