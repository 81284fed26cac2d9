// Prints requests that the providers' own libraries have signed, with the events that they must become.
import { createRequire } from "node:module";
import { sign } from "@octokit/webhooks-methods";
import { Webhook } from "standardwebhooks";
import Stripe from "stripe";

const secret = process.argv[2];
const requests = [];

for (const { name, examples } of createRequire(import.meta.url)("@octokit/webhooks-examples")) {
  const [example] = examples;
  const body = JSON.stringify(example, null, 2);
  requests.push({
    source: "github", body, id: name, type: example.action ? `${name}.${example.action}` : name,
    header: ["X-Hub-Signature-256", await sign(secret, body), "X-GitHub-Delivery", name, "X-GitHub-Event", name],
  });
}

const body = '{ "id": "evt_1",\n  "type": "invoice.paid", "data": {"id": "in_1", "name": "Zoë"} }\n';
requests.push({
  source: "stripe", body, id: "evt_1", type: "invoice.paid",
  header: ["Stripe-Signature", Stripe.webhooks.generateTestHeaderString({ payload: body, secret })],
});

for (const family of ["webhook", "svix"]) {
  const now = new Date();
  requests.push({
    source: "standard", body, id: family, type: "invoice.paid",
    header: [`${family}-id`, family, `${family}-timestamp`, String(Math.floor(now / 1000)), `${family}-signature`, new Webhook(secret).sign(family, now, body)],
  });
}

console.log(JSON.stringify(requests));
