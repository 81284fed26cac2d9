// Overview: whether the cluster is well, what it does, and where its partitions are.
import { STATUS_MS, budgetReport, bySeverity, clusterFindings, consumerFindings, isBehind, memoryReport, otherWarnings, webhookFindings } from "./health.js";
import { api, badge, client, count, h, number, put, repeat, withToken } from "./page.js";
import { plot } from "./plot.js";
import { scan } from "./scan.js";
import { sourceFindings } from "./sources.js";

export const STATES = { alive: "good", draining: "warn", dead: "bad", left: "off" };

/** Checks besides the cluster status. Each requires its own permission, so each can fail alone. */
const CHECKS = {
  async Sources(signal) {
    return { findings: sourceFindings((await api("/v1/rejections", { signal })).rejections) };
  },
  async Webhooks(signal) {
    const { items, next } = await scan("webhooks", new URLSearchParams(), Boolean, Infinity, signal);
    return { findings: [], endpoints: webhookFindings(items, Date.now()), note: next && `Only the first ${number(items.length)} webhooks were checked.` };
  },
  async Consumers(signal) {
    const { items, next } = await scan("consumers", new URLSearchParams(), Boolean, Infinity, signal);
    return { findings: consumerFindings(items), consumers: items, note: next && `Only the first ${number(items.length)} consumers were checked.` };
  },
  async "Client memory"(signal) {
    return budgetReport(await api("/v1/stats?since=1m", { signal }));
  },
  async Memory(signal) {
    return memoryReport(await (await withToken(() => client.request("/metrics", { signal }))).text());
  },
};

function findingCard({ level, title, detail, problems = [], impact, remedy, href }) {
  return h(`article.finding.${level}`, {}, h("h2", {}, href ? h("a", { href }, title) : title), detail && h("p", {}, detail),
    ...problems.map((text) => h("p", {}, text)),
    impact && h("p", {}, h("b", {}, "Impact: "), impact),
    remedy && h("p", {}, h("b", {}, "Remedy: "), remedy.split("`").map((part, i) => (i % 2 ? h("code", {}, part) : part))));
}

/** The cluster's verdict, its other findings and warnings, and last the webhooks' endpoints. A report without findings is a check that is pending or has failed. */
function summary(status, reports) {
  const [trouble] = clusterFindings(status), findings = reports.flatMap((r) => r.findings ?? []).sort(bySeverity);
  const endpoints = reports.flatMap((r) => r.endpoints ?? []);
  const size = `${count(status.nodes.filter((n) => n.state !== "left").length, "node")}, ${count(status.partitions.length, "partition")} with ${count(Math.min(...status.partitions.map((p) => p.replicas.length)), "replica")} each.`;
  const clear = !findings.length && !endpoints.length && reports.every((r) => r.findings) ? h("p.health.good", {}, `Healthy. ${size}`) : h("p.health.off", {}, `Nodes and partitions are healthy. ${size}`);
  const warnings = otherWarnings(status.health.warnings, reports.flatMap((r) => r.consumers ?? []));
  return [trouble ? findingCard(trouble) : clear, ...findings.map(findingCard), ...warnings.map((text) => h("p.finding.warn", {}, `Warning: ${text}`)), ...endpoints.map(findingCard)];
}

/** One square for each partition of which the node has a replica. */
function squares(node, partitions) {
  if (node.role === "edge") return [h("p", {}, "Edge node: serves clients and stores no partitions")];
  const dead = node.state === "dead" || node.state === "left";
  const kept = partitions.filter((p) => p.replicas.some((r) => r.node === node.name));
  const led = kept.filter((p) => p.leader === node.name).length;
  return [
    h("p", {}, `${count(led, "leader")}, ${count(kept.length - led, "follower")}`),
    h("div.squares", { role: "img", "aria-label": `${node.name} leads ${count(led, "partition")} and follows ${kept.length - led} others` }, kept.map((p) => {
      const replica = p.replicas.find((r) => r.node === node.name);
      const [kind, text] = dead ? ["lost", "down"] : p.leader === node.name ? ["leader", "leader"] : p.leader && isBehind(replica) ? ["behind", `${(replica.lag_ms / 1000).toFixed(1)} s behind`] : ["copy", "follower"];
      return h(`span.${kind}`, { title: `Partition ${p.id}: ${text}` }, String(p.id));
    })),
  ];
}

function map({ nodes, partitions }) {
  return [
    h("div.nodes", {}, nodes.map((n) => h("article", {}, h("h3", {}, n.name, " ", badge(n.state, STATES[n.state] ?? "off")), h("p.quiet", {}, [n.client_addr, n.zone].filter(Boolean).join(", ")), squares(n, partitions)))),
    h("p.legend", { "aria-hidden": "true" }, [["leader", "leader"], ["copy", "follower"], ["behind", "lagging"], ["lost", "down"]].map(([kind, text]) => h("span.squares", {}, h(`span.${kind}`, {}), text))),
  ];
}

function plots({ step_ms: step, cluster }) {
  const perSecond = (name) => (s) => s[name] / (step / 1000);
  const stored = (name) => (s) => s[name] || undefined; // 0: nothing was stored
  const open = (transport) => (s) => s.connections[transport];
  return [
    plot("Throughput", "/s", cluster, [{ name: "Published", value: perSecond("published") }, { name: "Delivered", value: perSecond("delivered") }]),
    plot("Publish latency", " ms", cluster, [{ name: "Median", value: stored("publish_p50_ms") }, { name: "99th percentile", value: stored("publish_p99_ms") }]),
    plot("Connections", "", cluster, [{ name: "WebSocket", value: open("websocket") }, { name: "SSE", value: open("sse") }, { name: "Long poll", value: open("long_poll") }, { name: "Other", value: open("http") }]),
  ];
}

export async function show(main, { signal }) {
  const health = h("div", { role: "status" }), notes = h("div"), graphs = h("div.plots"), nodes = h("div");
  put(main, h("h1", {}, "Overview"), health, notes, h("section", { "aria-label": "The last 15 minutes" }, graphs), h("section", {}, h("h2", {}, "Nodes and partitions"), nodes));
  const reports = {};
  let status;
  const render = () => {
    if (status) put(health, summary(status, Object.values(reports)));
    put(notes, Object.values(reports).map(({ note }) => note && h("p.quiet", {}, note)));
  };
  repeat(signal, STATUS_MS, health, async () => {
    status = undefined; // a failed request's error must not be replaced by a stale status
    status = await api("/v1/cluster", { signal });
    render();
    put(nodes, ...map(status));
  });
  for (const [name, check] of Object.entries(CHECKS)) {
    reports[name] = {};
    repeat(signal, 10000, notes, async () => {
      reports[name] = await check(signal).catch((err) => ({ note: err.status !== 401 && `${name} not checked: ${err.message}` }));
      render();
    });
  }
  repeat(signal, 5000, graphs, async () => {
    const answer = await api("/v1/stats?since=15m", { signal });
    put(graphs, ...plots(answer), answer.missing?.length && h("p.quiet", {}, `Excludes ${answer.missing.join(", ")}: no response.`));
  });
}
