// The console's entry: it shows the page that the address names after "#", such as #/topics/orders.eu.
import { changeToken, client, failure, h, put, useToken } from "./page.js";

/** @type {Record<string, [path: string, title: string, module: string][]>} the pages, by their group in the menu */
const GROUPS = {
  Status: [["", "Overview", "./overview.js"], ["cluster", "Cluster", "./cluster.js"]],
  Events: [["topics", "Topics", "./topics.js"], ["policies", "Policies", "./policies.js"], ["sources", "Sources", "./sources.js"]],
  Delivery: [["webhooks", "Webhooks", "./webhooks.js"], ["consumers", "Consumers", "./consumers.js"]],
  Clients: [["users", "Users", "./users.js"], ["connections", "Connections", "./connections.js"], ["rejections", "Rejections", "./rejections.js"], ["presence", "Presence", "./presence.js"], ["pusher", "Pusher apps", "./pusher.js"]],
  Access: [["tokens", "Tokens", "./tokens.js"], ["revocations", "Revocations", "./revocations.js"]],
};
const PAGES = Object.values(GROUPS).flat();
const main = document.getElementById("main");
let leaving = new AbortController(); // ends what the page in view does

/** Reads an address such as #/topics/orders.eu?event=7. */
function parseAddress() {
  const [path, query = ""] = location.hash.replace(/^#\/?/, "").split(/\?(.*)/s);
  const [name, item = ""] = path.split("/").map(decodeURIComponent);
  return { name, item, query: new URLSearchParams(query) };
}

async function show() {
  leaving.abort();
  const { signal } = leaving = new AbortController();
  try {
    const { name, item, query } = parseAddress();
    const page = PAGES.find(([path]) => path === name);
    if (!page) throw new Error(`Page not found: "${name}".`);
    for (const a of document.querySelectorAll("#nav a")) {
      if (a.textContent === page[1]) a.setAttribute("aria-current", "page");
      else a.removeAttribute("aria-current");
    }
    document.title = `${item || page[1]} – pushd`;
    const { show: render } = await import(page[2]);
    if (signal.aborted) return;
    main.replaceChildren();
    scrollTo(0, 0);
    await render(main, { item, query, signal });
  } catch (err) {
    if (!signal.aborted) put(main, h("h1", {}, "pushd"), failure(err));
  }
}

/** Offers the page of Pusher apps only if there are some. It never asks for a token. */
async function offerPusher() {
  const link = document.querySelector('#nav a[href="#/pusher"]');
  try {
    link.hidden = !(await (await client.request("/v1/pusher/apps")).json()).apps.length;
  } catch {
    // Without the permission to list the apps, their page would be of no use.
  }
}

put(document.getElementById("nav"), Object.entries(GROUPS).map(([group, pages]) =>
  h("div", { role: "group", "aria-label": group }, pages.map(([path, title]) => h("a", { href: "#/" + path, hidden: path === "pusher" }, title)))));
addEventListener("tokenchange", offerPusher);
document.getElementById("use-token").addEventListener("click", async () => {
  if (client.token) useToken("");
  else if (!(await changeToken())) return;
  show();
});
const menu = document.getElementById("menu");
addEventListener("click", (e) => menu.setAttribute("aria-expanded", e.target === menu && menu.getAttribute("aria-expanded") === "false"));
document.querySelector(".skip").addEventListener("click", (e) => { e.preventDefault(); main.focus(); }); // the address stays
addEventListener("hashchange", async () => { await show(); main.focus({ preventScroll: true }); });
addEventListener("keydown", (e) => { // "/" goes to the first field of the page, as on many sites
  if (e.key !== "/" || e.ctrlKey || e.metaKey || e.altKey || /^(INPUT|TEXTAREA|SELECT)$/.test(e.target.tagName) || document.querySelector("dialog[open]")) return;
  e.preventDefault();
  main.querySelector("input, select, textarea")?.focus();
});
useToken();
show();
