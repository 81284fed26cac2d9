// Turns API responses into findings: what is wrong, its impact and its remedy.
import { bytes, count } from "./page.js";

/**
 * @typedef {{level: "bad"|"warn"|"off", title: string, detail?: string, problems?: string[], impact?: string, remedy?: string, href?: string}} Finding
 * @typedef {{node: string, voter: boolean, current: boolean, lag_ms: number}} Replica
 * @typedef {{health: {status: string, problems: string[], warnings: string[]}}} Cluster
 * @typedef {{node: string, samples?: {client_memory_bytes: number, client_memory_limit_bytes: number}[]}} NodeStats
 * @typedef {{id: string, url: string, state: string, state_reason: string, last_error: string, lag: {events: number}, stats: {dead: number}}} Webhook
 * @typedef {{name: string, state: string, state_reason: string, lag: {events: number}, leased: number, dead_letters: number}} Consumer
 */

const BEHIND_MS = 5000;
const RECENT_MS = 5 * 60000; // a webhook keeps its last error after it recovers
const MEMORY_PRESSURE = 0.9; // of the runtime's soft limit
const MAX_WEBHOOK_FINDINGS = 5;
export const STATUS_MS = 2000; // the pause between two requests for the cluster status
const LEVELS = ["bad", "warn", "off"];

/** @type {{share: number, level: Finding["level"], impact: string}[]} the stages of a node's client memory budget, worst first */
const BUDGET_STAGES = [
  { share: 0.99, level: "bad", impact: "The node rejects new subscriptions, polls and large publishes, and disconnects slow clients." }, // it rejects what would exceed the budget
  { share: 7 / 8, level: "bad", impact: "The node delays large events, rejects large publishes and disconnects slow clients. At 100% it rejects new subscriptions." },
  { share: 3 / 4, level: "warn", impact: "The node disconnects clients whose large transfers stall, and limits subscriptions per connection. At 100% it rejects new subscriptions." },
  { share: 1 / 2, level: "warn", impact: "The node rejects further subscriptions on connections that have many. Above 75% it starts to disconnect slow clients." },
];

/** @param {Replica} replica */
export const isBehind = (replica) => !replica.current || replica.lag_ms > BEHIND_MS;

/** The node's verdict on the cluster, which pushctl shows too. @param {Cluster} cluster @returns {Finding[]} */
export function clusterFindings({ health }) {
  if (health.status === "healthy") return [];
  return [{ level: health.status === "critical" ? "bad" : "warn", title: `The cluster is ${health.status}`, problems: health.problems }];
}

/** An active webhook has a state reason only while its deliveries fail or are throttled. @param {Webhook} w */
export const isFailing = (w) => w.state === "active" && w.state_reason !== "";

/** @param {Webhook} w @param {number} now Unix milliseconds @returns {Finding|undefined} */
export function webhookFinding(w, now) {
  const reason = w.state === "verifying" ? "" : w.state_reason; // it would repeat the remedy
  /** @param {string} what @param {string} remedy @returns {Finding} never an error: a service with many customers always has a broken endpoint */
  const finding = (what, remedy) => ({
    level: "warn", remedy, title: `Webhook ${what}: ${w.url}`, href: "#/webhooks/" + encodeURIComponent(w.id),
    detail: [reason && `Reason: ${reason}.`, !reason.includes(w.last_error) && `Last error: ${w.last_error.replace(/^\S+Z /, "")}`].filter(Boolean).join(" "),
    impact: `${count(w.lag.events, "event")} waiting, ${count(w.stats.dead, "event")} dead-lettered in total. Waiting events are dead-lettered when their retries or retention run out.`,
  });
  if (w.state === "disabled") return finding("disabled", "Fix the endpoint and resume the webhook, or delete it.");
  if (isFailing(w)) return finding("failing", "Fix the cause shown above. Retries continue automatically, and Retry now skips their backoff. Use Redeliver for dead letters.");
  if (w.state === "verifying" && w.last_error) return finding("not verified", `Have the endpoint echo the challenge, or skip verification with \`pushctl webhooks update ${w.id} --no-verify\`.`);
  if (w.state === "paused") return w.lag.events ? finding("paused with a backlog", "Resume the webhook, or delete it.") : undefined;
  const recent = now - Date.parse(w.last_error.split(" ")[0]) < RECENT_MS;
  return recent && (w.stats.dead || w.lag.events) ? finding("had recent failures", "Check its failed attempts and dead letters.") : undefined;
}

/** Orders errors before warnings, and those before notices. @param {Finding} a @param {Finding} b */
export const bySeverity = (a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level);

/** Returns at most one finding, so that customers' endpoints cannot crowd out the rest. @param {Webhook[]} webhooks @param {number} now Unix milliseconds @returns {Finding[]} */
export function webhookFindings(webhooks, now) {
  const broken = (/** @type {Webhook} */ w) => Number(w.state === "disabled" || isFailing(w));
  const findings = [...webhooks].sort((a, b) => broken(b) - broken(a)).flatMap((w) => webhookFinding(w, now) ?? []);
  if (findings.length < 2) return findings;
  const problems = findings.slice(0, MAX_WEBHOOK_FINDINGS).map((f) => f.title);
  if (findings.length > problems.length) problems.push(`And ${count(findings.length - problems.length, "other")}.`);
  return [{
    level: "warn", title: `${count(findings.length, "webhook")} need attention`, href: "#/webhooks?show=unhealthy", problems,
    remedy: "Open each webhook to see its error and backlog. Once its endpoint works, use Retry now or Resume.",
  }];
}

/** @param {Consumer} c */
const hasOnlyLongJobs = (c) => c.lag.events <= c.leased && c.state_reason.includes("has been leased for");

/** A consumer has a state reason only while its events are stuck, wait at a limit, fill a topic or approach retention. @param {Consumer[]} consumers @returns {Finding[]} */
export function consumerFindings(consumers) {
  const behind = consumers.filter((c) => c.state_reason), rest = behind.splice(MAX_WEBHOOK_FINDINGS);
  /** @type {Finding[]} */
  const findings = behind.map((c) => ({
    level: "warn", title: `${hasOnlyLongJobs(c) ? "A job is running long" : "Consumer is behind"}: ${c.name}`, href: "#/consumers/" + encodeURIComponent(c.name), detail: `Reason: ${c.state_reason}.`,
    impact: `${count(Math.max(c.lag.events - c.leased, 0), "event")} waiting, ${count(c.leased, "event")} leased. A topic that fills with unfinished events refuses publishes, or drops the oldest.`,
    remedy: "Open the consumer to see each event's worker and error. Restart, fix or add workers, or delete the consumer if it is unused.",
  }));
  if (rest.length) findings.push({ level: "warn", title: `${count(rest.length, "more consumer is", "more consumers are")} behind`, href: "#/consumers" });
  const dead = consumers.filter((c) => c.dead_letters), more = dead.splice(MAX_WEBHOOK_FINDINGS);
  for (const c of dead) {
    findings.push({
      level: "warn", title: `Consumer has dead letters: ${c.name}`, href: "#/consumers/" + encodeURIComponent(c.name),
      impact: `${count(c.dead_letters, "event")} ran out of attempts or time. Dead letters stay listed after a redelivery.`,
      remedy: "Read their errors on the consumer's page, fix the cause, and redeliver them. Then erase them.",
    });
  }
  if (more.length) findings.push({ level: "warn", title: `${count(more.length, "more consumer has", "more consumers have")} dead letters`, href: "#/consumers" });
  return findings;
}

/**
 * Returns the cluster's warnings that no finding covers. One that several nodes have is listed once.
 * @param {string[]} warnings @param {Consumer[]} consumers @returns {string[]}
 */
export function otherWarnings(warnings, consumers) {
  const behind = consumers.filter((c) => c.state_reason).map((c) => c.name);
  /** @type {Map<string, string[]>} */
  const nodesOf = new Map();
  for (const warning of warnings) {
    const [, node, text = warning] = /^node (\S+): (.*)$/s.exec(warning) ?? [];
    const covered = behind.includes(/^consumer (\S+): /.exec(text)?.[1] ?? "") || /^\d+ more consumers /.test(text) && behind.length > MAX_WEBHOOK_FINDINGS;
    if (!covered) nodesOf.set(text, [...nodesOf.get(text) ?? [], ...node ? [node] : []]);
  }
  return [...nodesOf].map(([text, nodes]) => (nodes.length ? `${nodes.length > 1 ? "nodes" : "node"} ${nodes.join(", ")}: ${text}` : text));
}

/**
 * Compares each node's peak client memory with its budget. A node sheds clients within seconds, so the last sample alone would hide the pressure.
 * @param {{nodes: NodeStats[], missing?: string[]}} stats the last minute @returns {{findings: Finding[], note: string}}
 */
export function budgetReport({ nodes, missing }) {
  const findings = [], unlimited = [];
  for (const { node, samples } of nodes) {
    if (!samples?.length) continue;
    const limit = samples[samples.length - 1].client_memory_limit_bytes, peak = Math.max(...samples.map((s) => s.client_memory_bytes));
    const stage = limit && BUDGET_STAGES.find(({ share }) => peak >= share * limit);
    if (!limit) unlimited.push(node);
    if (!stage) continue;
    findings.push({ level: stage.level, impact: stage.impact, title: `Memory pressure on ${node}`,
      detail: `Clients used up to ${bytes(peak)} of its ${bytes(limit)} budget (${Math.round(100 * peak / limit)}%) in the last minute.`,
      remedy: "Give the node more memory and raise `--max-client-memory`, or spread clients over more nodes. The Connections page shows the bytes buffered for slow subscribers." });
  }
  const notes = [unlimited.length && `No client memory budget on ${unlimited.join(", ")}: set --max-client-memory or GOMEMLIMIT.`, missing?.length && `Client memory not checked on ${missing.join(", ")}: no response.`];
  return { findings, note: notes.filter(Boolean).join(" ") };
}

/** Compares the Go runtime's memory with its soft limit. @param {string} metrics one node's Prometheus text @returns {{findings: Finding[], note: string}} */
export function memoryReport(metrics) {
  const gauge = (/** @type {string} */ name) => Number(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)`, "m").exec(metrics)?.[1]);
  const used = gauge("go_memstats_sys_bytes") - gauge("go_memstats_heap_released_bytes"), limit = gauge("go_gc_gomemlimit_bytes");
  if (Number.isNaN(used + limit)) throw new Error("/metrics has no Go runtime metrics");
  const usage = bytes(used) + (limit > Number.MAX_SAFE_INTEGER ? ", no soft limit set" : ` of a ${bytes(limit)} soft limit`);
  if (used < MEMORY_PRESSURE * limit) return { findings: [], note: `Memory on this node: ${usage}.` };
  return { note: "", findings: [{ level: "warn", title: "Memory pressure on this node", detail: `The node that serves this console uses ${usage}.`,
    impact: "Garbage collection takes more CPU and latency rises. The kernel kills a node that exceeds its container's limit.",
    remedy: "Raise the container's memory limit or `GOMEMLIMIT`, or spread clients over more nodes. The Connections page shows the bytes buffered for slow subscribers." }] };
}
