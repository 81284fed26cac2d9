// Runs one application on a temporary three-node cluster with authentication. Nothing here belongs in production.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";

/** The node settings that each application needs. */
const settings = new Map([
  ["board", []],
  ["chat", ["--webpush-key-file", "webpush.key", "--webpush-subject", "mailto:chat@example.com"]],
  ["stream", []],
  ["dashboard", ["--auth-public", "devices.*=sub,hist", "--auth-keys-file", "keys.jsonl"]],
  ["webhooks", ["--webhook-allow-http", "--webhook-allow-private"]],
]);
const here = fileURLToPath(new URL(".", import.meta.url));
const pushctl = resolve(process.env.PUSHD_BINARY ?? join(here, "../../../../bin/pushctl"));
// Settings for the user's own cluster or database must not reach the demo.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(PUSHD_|PG)/.test(name)));
/** @type {(() => unknown)[]} */
const cleanups = [];
const cwd = temporaryDirectory(tmpdir());
let stopping = false;

/** @param {string} parent */
function temporaryDirectory(parent) {
  const path = mkdtempSync(join(parent, "pushd-example-"));
  cleanups.push(() => rmSync(path, { recursive: true, force: true, maxRetries: 5 }));
  return path;
}

/** @param {string} [failure] */
async function stop(failure) {
  if (stopping) return;
  stopping = true;
  if (failure) console.error(failure);
  while (cleanups.length > 0) await cleanups.pop()?.();
  process.exit(failure ? 1 : 0);
}

/** Runs a command and returns its output. @param {string} program @param {string[]} args */
async function run(program, args, options = {}) {
  const running = promisify(execFile)(program, args, { cwd, env, ...options });
  cleanups.push(() => running.child.kill());
  return (await running).stdout.trim();
}

/**
 * Starts a process. If it fails, the demo stops; if it is killed, the demo continues.
 * @param {string} program @param {string[]} args @param {import("node:child_process").SpawnOptions} [options]
 */
function start(program, args, options) {
  const child = spawn(program, args, { cwd, env, stdio: ["ignore", "inherit", "inherit"], ...options });
  const exited = once(child, "exit").then(
    ([code]) => void (code && stop(`${program} exited with code ${code}`)),
    (error) => void stop(error.message),
  );
  cleanups.push(() => child.kill(options?.killSignal ?? "SIGKILL") && exited);
  return child.pid;
}

/** @param {number} offset @param {string[]} flags */
async function startCluster(offset, flags) {
  for (const file of ["auth.key", "cluster.key"]) await run(pushctl, ["keygen", file]);
  const auth = ["--auth-hs256-key-file", "auth.key"];
  const urls = [1, 2, 3].map((n) => {
    const shift = offset + 10 * (n - 1);
    const url = `http://127.0.0.1:${7340 + shift}`;
    const pid = start(pushctl, [
      "agent", ...(n > 1 ? ["join", `127.0.0.1:${7342 + offset}`] : []), "--node-name", `n${n}`, "--data-dir", `n${n}`,
      "--port-offset", String(shift), "--cluster-key-file", "cluster.key", "--log-level", "error", ...auth, ...flags,
    ]);
    console.log(`Node ${n}: ${url} (crash it with: kill -9 ${pid})`);
    return url;
  });
  env.PUSHD_SERVER = urls.join(",");
  writeFileSync(join(cwd, "status.token"), await run(pushctl, ["token", ...auth, "--sub", "start", "--cap", "$cluster=admin"]));
  await run(pushctl, ["cluster", "wait", "--nodes", "3", "--timeout", "2m", "--token-file", "status.token"]);
  const admin = await run(pushctl, ["token", ...auth, "--sub", "admin", "--cap", "**=*", "--cap", "$**=*", "--ttl", "24h"]);
  console.log(`Console: ${urls[1]}/console/ (sign in with: ${admin})`);
}

/** Compiles the board's page. Without minification React is its development build, in which StrictMode takes effect. */
async function buildBoard() {
  let esbuild;
  try {
    esbuild = createRequire(import.meta.url).resolve("esbuild/bin/esbuild");
  } catch {
    throw new Error(`the board needs React and esbuild: run "npm ci" in ${resolve(here, "../..")}`);
  }
  await run(esbuild, [join(here, "board/page.tsx"), "--bundle", "--format=esm", "--outfile=board.js"]);
}

/** Starts PostgreSQL on a socket in a private directory, and returns its URL. */
async function startDatabase() {
  const bin = await run("pg_config", ["--bindir"]).catch(() => {
    throw new Error("the dashboard needs PostgreSQL 13 or later, with pg_config and psql on the PATH");
  });
  const directory = temporaryDirectory("/tmp"); // a socket's path must be short
  const nobody = process.getuid?.() === 0 ? 65534 : undefined; // PostgreSQL refuses to run as root
  if (nobody) chownSync(directory, nobody, nobody);
  const options = { cwd: directory, uid: nobody, gid: nobody };
  await run(join(bin, "initdb"), ["-D", "data", "-U", "demo", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync"], options);
  start(join(bin, "postgres"), ["-D", "data", "-h", "", "-k", directory, "--log_min_messages=panic"], { ...options, killSignal: "SIGQUIT" });
  const url = `postgres://demo@/postgres?host=${directory}`;
  while (!(await run(join(bin, "pg_isready"), ["-d", url]).catch(() => ""))) await sleep(100);
  console.log(`Database: psql '${url}'`);
  return url;
}

/** Creates the dashboard's tables and the relay's API key. @param {string} database */
async function prepareOutbox(database) {
  const outbox = await run(pushctl, ["relay", "postgres", "--print-schema"]);
  await run("psql", ["-X", "-v", "ON_ERROR_STOP=1", "-c", outbox, "-f", join(here, "dashboard/schema.sql"), database]);
  const key = await run(pushctl, ["token", "--api-key", "--auth-keys-file", "keys.jsonl", "--sub", "relay", "--cap", "devices.*=pub"]);
  writeFileSync(join(cwd, "relay.key"), key);
}

async function main() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { port: { type: "string", default: "8000" }, "port-offset": { type: "string", default: "100" } },
  });
  const app = positionals.join(" ");
  const flags = settings.get(app);
  if (!flags || !Object.values(values).every((value) => /^\d+$/.test(value))) {
    throw new Error(`usage: node start.mjs ${[...settings.keys()].join("|")} [--port NUMBER] [--port-offset NUMBER]`);
  }
  await run(pushctl, ["version"]).catch(() => {
    throw new Error(`cannot run ${pushctl}: run "make build", or set PUSHD_BINARY to the path of pushd`);
  });
  if (app === "board") await buildBoard();
  if (app === "chat") await run(pushctl, ["keygen", "--webpush", "webpush.key"]);
  const database = app === "dashboard" && (await startDatabase());
  if (database) await prepareOutbox(database);
  await startCluster(Number(values["port-offset"]), flags);
  if (database) {
    start(pushctl, ["relay", "postgres", "--database", database, "--token-file", "relay.key"]);
    start("psql", ["-Xq", "-o", "/dev/null", "-f", join(here, "dashboard/simulate.sql"), database]);
  }
  start(process.execPath, [join(here, app, "server.mjs")], { env: { ...env, PORT: values.port } });
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop());
main().catch((error) => stop(error.message));
