// The backend decides who is in which room. Messages go from the pages straight to pushd.
import { revokeTokens } from "@pushd/client/server";
import { connect, json, sign, tokenSeconds } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve, sessions } from "../shared/http.mjs";

const names = new Map([["ann", "Ann"], ["bob", "Bob"], ["carla", "Carla"]]);
const rooms = [
  { name: "general", members: new Set(names.keys()) },
  { name: "design", members: new Set(["ann", "bob"]), owner: "ann" },
];
const pushd = connect("chat.general=sub,pub,hist", "$revocations=admin", "$policies=admin");

/** Makes every page of a user fetch a new token. @param {string} sub */
const revoke = (sub) => revokeTokens(pushd, { sub, until: Math.ceil(Date.now() / 1000) + tokenSeconds });

await pushd.request("/v1/policies/chat.*", json("PUT", { max_age: "90d", max_events: "unlimited" }));
if ((await pushd.history("chat.general", { limit: 1 })).events.length === 0) {
  await Promise.all(Array.from({ length: 120 }, (_, i) => pushd.publish("chat.general", `Sample message ${i + 1}`)));
}

await serve(import.meta.url, {
  ...demoLogin([...names.keys()]),

  "/token": ({ user }) => {
    const joined = rooms.filter(({ members }) => members.has(user)).map(({ name, owner }) => ({ name, owner }));
    const cap = joined.map(({ name }) => `chat.${name}=sub,pub,hist,pres`);
    return { user, rooms: joined, token: sign({ sub: user, cap, info: { name: names.get(user) }, rate: 10 }) };
  },

  "/remove": async ({ user, body }) => {
    const room = rooms.find(({ name }) => name === body.room);
    if (room?.owner !== user) throw new HttpError(403, "only the room's owner can remove a member");
    if (!names.has(body.member)) throw new HttpError(400, "member must be a user id");
    room.members.delete(body.member); // first, so that the next token lacks the room
    await revoke(body.member);
  },

  "/logout": async ({ user }) => {
    for (const [session, owner] of sessions) if (owner === user) sessions.delete(session);
    await revoke(user);
  },
});
