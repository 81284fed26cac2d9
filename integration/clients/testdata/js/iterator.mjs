// Leaving a subscription's iterator, as a stream does when it is canceled.
import assert from "node:assert/strict";
import { once } from "node:events";
import { Readable } from "node:stream";
import { test } from "node:test";
import { client, until } from "./fixture.mjs";

/** Each starts a read, and returns the function that gives it up. */
const readers = {
  return(subscription) {
    const events = subscription[Symbol.asyncIterator]();
    events.next();
    return () => events.return();
  },
  throw(subscription) {
    const events = subscription[Symbol.asyncIterator]();
    events.next();
    return () => assert.rejects(events.throw(new Error("left")), /left/);
  },
  ReadableStream(subscription) {
    const reader = ReadableStream.from(subscription).getReader();
    reader.read();
    return () => reader.cancel();
  },
  Readable(subscription) {
    const stream = Readable.from(subscription).resume();
    return () => once(stream.destroy(), "close");
  },
};

for (const [name, read] of Object.entries(readers)) {
  test(`${name}: a read that was given up takes no later event`, async () => {
    const topic = `left.${name}`, subscription = client.subscribe(topic), leave = read(subscription);
    await until(() => subscription.state === "open");
    const left = leave();
    await client.publish(topic, "later");
    await left;
    await subscription.done;
    const { events } = await client.history(topic, { after: subscription.cursor });
    assert.deepEqual(events.map((event) => event.data), ["later"]);
  });
}

test("a stream that is canceled before its first read closes the subscription", async () => {
  const subscription = client.subscribe("left.unread");
  await ReadableStream.from(subscription).cancel();
  assert(subscription.closed);
});

test("after a break, the cursor follows the last event of the loop", async () => {
  for (const data of ["first", "second"]) await client.publish("left.break", data);
  const subscription = client.subscribe("left.break", { after: "earliest" });
  for await (const event of subscription) if (event.data === "first") break;
  await subscription.done;
  const { events } = await client.history("left.break", { after: subscription.cursor });
  assert.deepEqual(events.map((event) => event.data), ["second"]);
});
