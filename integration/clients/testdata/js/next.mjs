// Serves the app folder of the guide's Next.js section, with the few conventions of Next.js that it uses:
// route handlers, cookies(), and a server component whose client component is rendered and then hydrated.
import { AsyncLocalStorage } from "node:async_hooks";
import { createServer } from "node:http";
import { build } from "esbuild";
import { StrictMode, createElement } from "react";
import { renderToString } from "react-dom/server";

const requests = new AsyncLocalStorage(), paths = [];
globalThis.cookies = async () => ({ get: (name) => ({ value: new RegExp(`${name}=(\\w+)`).exec(requests.getStore().headers.cookie)?.[1] }) });

const headers = { name: "next/headers", setup(bundle) {
  bundle.onResolve({ filter: /^next\/headers$/ }, ({ path }) => ({ path, namespace: "next" }));
  bundle.onLoad({ filter: /./, namespace: "next" }, () => ({ contents: "export const { cookies } = globalThis;" }));
} };
const bundle = (contents, options) => build({ stdin: { contents, resolveDir: ".", loader: "jsx" }, bundle: true, format: "esm", jsx: "automatic", ...options });

await bundle(`export { default as Page } from "./app/page.jsx";
export * as token from "./app/api/token/route.js";
export * as inbox from "./app/api/inbox/route.js";`, { packages: "external", platform: "node", plugins: [headers], outfile: "app.mjs" });
const { Page, ...routes } = await import("./app.mjs");

const { outputFiles: [script] } = await bundle(`import { StrictMode } from "react";
import { hydrateRoot } from "react-dom/client";
import Inbox from "./app/inbox.jsx";
window.hydrate = () => void hydrateRoot(document.getElementById("app"), <StrictMode><Inbox {...window.props} /></StrictMode>);`, { write: false });

async function respond({ url, method }) {
  if (url === "/paths") return new Response(paths.join(" "));
  if (url.startsWith("/api/")) return (paths.push(url), routes[url.slice(5)][method]());
  if (url !== "/") return new Response(script.text, { headers: { "Content-Type": "text/javascript" } });
  const page = await Page(), html = renderToString(createElement(StrictMode, {}, page));
  return new Response(`<!doctype html><script>props = ${JSON.stringify(page.props)}</script><script src="/app.js"></script><div id="app">${html}</div>`, { headers: { "Content-Type": "text/html" } });
}

createServer(async (request, out) => {
  const response = await requests.run(request, respond, request);
  out.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text());
}).listen(process.argv[2], "127.0.0.1");
