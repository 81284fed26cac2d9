// The backend decides who is in which room, who is notified, and who may erase. Messages go from the pages straight to pushd.
import { revokeTokens } from "@pushd/client/server";
import { connect, json, sign, tokenSeconds } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve, sessions } from "../shared/http.mjs";

const names = new Map([["ann", "Ann"], ["bob", "Bob"], ["carla", "Carla"]]);
const rooms = [
  { name: "general", members: new Set(names.keys()) },
  { name: "design", members: new Set(["ann", "bob"]), owner: "ann" },
];
const previewLength = 200; // a Web Push message has at most 3,993 bytes
const pushd = connect(
  "chat.*=sub,pub,hist,erase", "notify.*=sub,pub,hist,push,erase", "$consumers=admin", "$consumers.mentions=pull", "$revocations=admin", "$policies=admin",
);

/** Makes every page of a user fetch a new token. @param {string} sub */
const revoke = (sub) => revokeTokens(pushd, { sub, until: Math.ceil(Date.now() / 1000) + tokenSeconds });

/** Notifies the members of a room whom a message mentions. @param {import("@pushd/client").PushdEvent} event */
async function notifyMentioned({ topic, epoch, offset, sender = "", data }) {
  const room = rooms.find(({ name }) => topic === `chat.${name}`);
  if (!room || typeof data !== "string") return;
  const notification = { title: `${names.get(sender) ?? sender} in #${room.name}`, body: [...data].slice(0, previewLength).join(""), url: `/#${room.name}` };
  for (const user of new Set(data.match(/(?<=\B@)\w+/g))) {
    // With this id, a message that the worker receives again is not published twice.
    if (room.members.has(user)) await pushd.publish(`notify.${user}`, notification, { id: `${topic}:${epoch}:${offset}` });
  }
}

/** Members can publish this type too, but not as this sender. @param {import("@pushd/client").PushdEvent} event */
const isTombstone = ({ type, sender }) => type === "deleted" && sender === "backend";

/** Notifications quote their message, so they are erased with it. @param {import("@pushd/client").PushdEvent} tombstone */
async function eraseNotifications({ topic, epoch, data }) {
  /** @type {import("@pushd/client").Page | undefined} */
  let page;
  do {
    page = await pushd.history("notify.*", { after: page?.cursor, limit: 1000 });
    for (const event of page.events) if (event.id === `${topic}:${epoch}:${data.offset}`) await pushd.erase(event);
  } while (!page.up_to_date);
}

/** @param {string} topic @param {Record<string, any>} place from a page */
async function findMessage(topic, { epoch, offset }) {
  if (![epoch, offset].every((n) => Number.isSafeInteger(n) && n > 0)) throw new HttpError(400, "epoch and offset must be those of a message");
  const [event] = (await pushd.history(topic, { before: offset + 1, limit: 1 })).events;
  if (event?.offset !== offset || event.epoch !== epoch || isTombstone(event)) throw new HttpError(404, "there is no such message");
  return event;
}

await pushd.request("/v1/policies/chat.*", json("PUT", { max_age: "90d", max_events: "unlimited" }));
if ((await pushd.history("chat.general", { limit: 1 })).events.length === 0) {
  await Promise.all(Array.from({ length: 120 }, (_, i) => pushd.publish("chat.general", `Sample message ${i + 1}`)));
}

await pushd.request("/v1/consumers/webpush", json("PUT", { topics: ["notify.*"] })); // the nodes are its workers
await pushd.request("/v1/consumers/mentions", json("PUT", { topics: ["chat.*"] }));
pushd.consume("mentions", (event) => (isTombstone(event) ? eraseNotifications(event) : notifyMentioned(event)));

await serve(import.meta.url, {
  ...demoLogin([...names.keys()]),

  "/token": ({ user }) => {
    const joined = rooms.filter(({ members }) => members.has(user)).map(({ name, owner }) => ({ name, owner }));
    const cap = [...joined.map(({ name }) => `chat.${name}=sub,pub,hist,pres`), `notify.${user}=sub,push`];
    return { user, rooms: joined, token: sign({ sub: user, cap, info: { name: names.get(user) }, rate: 10 }) };
  },

  "/remove": async ({ user, body }) => {
    const room = rooms.find(({ name }) => name === body.room);
    if (room?.owner !== user) throw new HttpError(403, "only the room's owner can remove a member");
    if (!names.has(body.member)) throw new HttpError(400, "member must be a user id");
    room.members.delete(body.member); // first, so that the next token lacks the room
    await revoke(body.member);
  },

  "/erase": async ({ user, body }) => {
    const room = rooms.find(({ name, members }) => name === body.room && members.has(user));
    if (!room) throw new HttpError(403, "you are not in that room");
    const event = await findMessage(`chat.${room.name}`, body);
    const repeated = event.type === "pushd.erased"; // its sender is gone, but its tombstone may still be missing
    if (!repeated && event.sender !== user && room.owner !== user) throw new HttpError(403, "only its author or the room's owner can erase a message");
    await pushd.erase(event);
    await pushd.publish(event.topic, { offset: event.offset }, { type: "deleted" }); // for the pages that already have it
  },

  "/logout": async ({ user }) => {
    for (const [session, owner] of sessions) if (owner === user) sessions.delete(session);
    await revoke(user);
    await pushd.request(`/v1/topics/notify.${user}/devices`, { method: "DELETE", tries: 8 }); // devices outlive tokens
  },
});
