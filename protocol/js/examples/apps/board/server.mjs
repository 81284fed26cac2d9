// The backend owns the cards. Every change increases the card's version, and is then published with the whole card.
import { pathToFileURL } from "node:url";
import { connect, json, sign } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve } from "../shared/http.mjs";

const maxCards = 500;
const names = new Map([["ann", "Ann"], ["bob", "Bob"], ["carla", "Carla"]]);
const pushd = connect("board.cards=pub", "$policies=admin");
/** A stand-in for your database. @type {Map<string, {id: string, title: string, column: number, version: number, editor: string}>} */
const cards = new Map();

// Few events are enough: a page that misses more loads the cards again.
await pushd.request("/v1/policies/board.cards", json("PUT", { max_events: 20 }));

await serve(import.meta.url, {
  ...demoLogin([...names.keys()]),

  "/token": ({ user }) => sign({ sub: user, info: { name: names.get(user) }, rate: 100, cap: ["board.cards=sub,hist", "board.room=sub,hist,pub,pres"] }),

  "/cards": ({ user }) => user && Object.fromEntries(cards),

  "/save": async ({ user, body: { id, title, column } }) => {
    if (typeof id !== "string" || !/^[\da-f-]{36}$/.test(id) || ![0, 1, 2].includes(column)) throw new HttpError(400, "a card needs a UUID and a column");
    if (typeof title !== "string" || !title.trim() || title.length > 100) throw new HttpError(400, "a title has 1 to 100 characters");
    if (!cards.has(id) && cards.size >= maxCards) throw new HttpError(409, "the board is full");
    const card = { id, title, column, version: (cards.get(id)?.version ?? 0) + 1, editor: user };
    cards.set(id, card);
    await pushd.publish("board.cards", card, { tries: 20 }); // with a database, write to an outbox in the same transaction
    return card;
  },
}, pathToFileURL("board.js").href);
