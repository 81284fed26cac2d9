// The backend publishes events and issues tokens. It stores nothing about webhooks: pushd enforces who owns them.
import { randomBytes, randomUUID } from "node:crypto";
import { escapeSegment } from "@pushd/client";
import { verifyWebhook } from "@pushd/client/server";
import { connect, json, sign } from "../shared/backend.mjs";
import { HttpError, demoLogin, serve } from "../shared/http.mjs";

const pushd = connect("customers.**=pub", "$policies=admin");
const prefix = (/** @type {string} */ customer) => `customers.${escapeSegment(customer)}`;
/** The customers whose demo endpoint fails. */
const outages = new Set();
/** The demo endpoint runs before it is registered, so it supplies its signing secret. */
const demoSecret = `whsec_${randomBytes(32).toString("base64")}`;

// Retention limits how long events can be retried and replayed.
await pushd.request("/v1/policies/customers.**", json("PUT", { max_age: "7d" }));

await serve(import.meta.url, {
  ...demoLogin(["acme", "globex"]),

  "/account": ({ user }) => ({ customer: user, topics: [`${prefix(user)}.**`], failing: outages.has(user), demoSecret }),

  "/token": ({ user }) => sign({ sub: user, cap: ["$webhooks=own", `${prefix(user)}.**=sub,hist`] }),

  "/order": async ({ user }) => {
    await pushd.publish(`${prefix(user)}.orders`, { customer: user, order: randomUUID() }, { type: "order.created" });
  },

  "/outage": ({ user, body }) => void (body.failing ? outages.add(user) : outages.delete(user)),

  // A stand-in for the customer's server.
  "/demo-endpoint": ({ body, headers, raw }) => {
    try {
      verifyWebhook(demoSecret, headers, raw);
    } catch {
      throw new HttpError(401, "invalid signature");
    }
    if (outages.has(body.customer)) throw new HttpError(500, "simulated outage");
    return body.challenge ?? "received";
  },
});
