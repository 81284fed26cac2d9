// What every backend needs from pushd: tokens for its users, and a client of its own.
import { readFileSync } from "node:fs";
import { Client } from "@pushd/client";
import { createToken } from "@pushd/client/server";

export const nodes = (process.env.PUSHD_SERVER ?? "http://127.0.0.1:7340").split(",");
export const tokenSeconds = 600;

const secret = readFileSync(process.env.AUTH_KEY_FILE ?? "auth.key");

/** @param {Omit<import("@pushd/client/server").TokenOptions, "secret">} claims */
export const sign = (claims) => createToken({ secret, ttl: tokenSeconds, ...claims });

/** Returns a client with the given permissions. @param {string[]} cap */
export const connect = (...cap) => new Client({ url: nodes, getToken: () => sign({ sub: "backend", cap }) });

/** Returns the options for an API request that is safe to repeat. @param {string} method @param {object} body */
export const json = (method, body) => ({ method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), tries: 8 });
