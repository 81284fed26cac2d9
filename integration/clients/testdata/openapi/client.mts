import createClient from "openapi-fetch";
import type { operations, paths } from "./pushd.js";

declare const process: { argv: string[] };

const api = createClient<paths>({ baseUrl: process.argv[2] });
const path = { topic: "orders" };

const limits: operations["putPolicy"]["requestBody"]["content"]["application/json"] = { max_events: "unlimited", max_bytes: 1_000_000 };
const policy = await api.PUT("/v1/policies/{pattern}", { params: { path: { pattern: "orders" } }, body: limits });
const published = await api.POST("/v1/topics/{topic}/events", { params: { path }, body: { total: 12 } });
await api.POST("/v1/events", { body: [{ topic: "orders", type: "paid", data: 7 }] });
const page = await api.GET("/v1/topics/{topic}/events", { params: { path, query: { after: "earliest" } } });
const paid = await api.GET("/v1/events", { params: { query: { topic: ["orders"], type: ["paid"] } } });
const refused = await api.GET("/v1/topics/{topic}/events", { params: { path, query: { after: "?" } } });
const rejections = await api.GET("/v1/rejections");

console.log(JSON.stringify([
  policy.data?.max_bytes,
  published.data?.offset,
  page.data?.events.map((event) => event.data),
  paid.data?.events.length,
  refused.error?.code,
  rejections.data?.rejections[0].operation,
]));
