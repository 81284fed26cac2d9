// An application's server, built on the npm package pusher: authorization endpoints, a webhook receiver and a page.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Pusher from "pusher";

const [host, port] = process.argv[2].split(":");
export const pushd = `http://${host}:${port}`;
export const api = new Pusher({ appId: "1001", key: "key", secret: "secret", host, port, useTLS: false, encryptionMasterKeyBase64: Buffer.alloc(32, 7).toString("base64") });
export const webhooks = [];
export const browser = { ready: false, received: [] };

// Every host is the proxy on loopback, and the HTTP fallbacks and statistics are off.
export const optionsFor = (user) => ({
  key: "key",
  cluster: "none",
  wsHost: host,
  wsPort: +port,
  wssPort: +port,
  httpHost: host,
  httpPort: +port,
  httpsPort: +port,
  statsHost: `${host}:${port}`,
  forceTLS: false,
  enableStats: false,
  enabledTransports: ["ws", "wss"],
  channelAuthorization: { transport: "ajax", endpoint: `${origin}/auth`, params: { user } },
  userAuthentication: { transport: "ajax", endpoint: `${origin}/user`, params: { user } },
});

const files = { "/": "page.html", "/pusher.js": "node_modules/pusher-js/dist/web/pusher.js", "/echo.js": "node_modules/laravel-echo/dist/echo.js" };
const routes = {
  "/options": () => ({ pushd, options: optionsFor("chromium") }),
  "/report": (_form, body) => Object.assign(browser, JSON.parse(body)),
  "/user": ({ socket_id, user }) => api.authenticateUser(socket_id, { id: user, watchlist: ["bob b"] }),
  "/auth": ({ socket_id, channel_name, user }) => {
    const member = channel_name.startsWith("presence-") ? { user_id: user, user_info: { name: user } } : undefined;
    return api.authorizeChannel(channel_name === "private-denied" ? "1.1" : socket_id, channel_name, member);
  },
  "/webhook": (_form, rawBody, headers) => webhooks.push(...api.webhook({ headers, rawBody }).getEvents()),
};

const server = createServer(async (request, response) => {
  const { url, headers } = request;
  const body = await text(request);
  if (files[url]) response.setHeader("Content-Type", url === "/" ? "text/html" : "text/javascript").end(readFileSync(files[url]));
  else response.end(JSON.stringify(routes[url]?.(Object.fromEntries(new URLSearchParams(body)), body, headers)));
});
await once(server.listen(0, "127.0.0.1"), "listening");
export const origin = `http://127.0.0.1:${server.address().port}`;
