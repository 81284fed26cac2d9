import { Client, Members } from "@pushd/client";
import { disablePush, enablePush } from "@pushd/client/push";
import { $, button, call, clock, h, notify, showError, showState, signIn } from "../shared/ui.js";

/** @typedef {{name: string, owner?: string}} Room */

const pageSize = 50;
const typingMs = 4000;

await signIn();
/** @type {{user: string, rooms: Room[], token: string}} */
let me = await call("/token");
const client = new Client({
  url: await call("/nodes"),
  onState: showState,
  getToken: async () => {
    me = await call("/token");
    showRooms();
    return me.token;
  },
});
let room = me.rooms.find(({ name }) => location.hash === `#${name}`) ?? me.rooms[0]; // a notification links to its room
let visit = new AbortController(); // aborted when the user leaves the room
let lastTyped = 0;
/** The timers that hide each user's typing indicator. @type {Map<string, number>} */
const typists = new Map();
/** The ids of the rows that tombstones have named in this room. @type {Set<string>} */
const erased = new Set();

/** Payloads and statuses come from other users, and can be any JSON. @param {unknown} value */
const text = (value) => (typeof value === "string" ? value : (JSON.stringify(value) ?? ""));

/** The author is `sender`, which pushd takes from the token. @param {import("@pushd/client").PushdEvent} event */
function message({ sender = "unknown", time, type, data, epoch, offset }) {
  const id = `message-${epoch}-${offset}`;
  if (type === "pushd.erased" || erased.has(id)) return erasedRow(); // an edge node can serve the original for 30 seconds
  const erase = () => confirm("Erase this message permanently?") && call("/erase", { room: room.name, epoch, offset });
  const action = sender === me.user || room.owner === me.user ? button("Erase", erase) : "";
  return h("li", { id }, h("b", {}, sender), " ", clock(time), " ", action, h("p", {}, text(data)));
}

const erasedRow = () => h("li", {}, h("p", {}, h("i", {}, "This message was erased.")));

/** Applies the backend's tombstones, and returns rows for the other events. @param {import("@pushd/client").PushdEvent[]} events */
function rowsOf(events) {
  const tombstones = events.filter(({ type, sender }) => type === "deleted" && sender === "backend");
  for (const { epoch, data } of tombstones) {
    const id = `message-${epoch}-${data.offset}`;
    erased.add(id);
    $(id)?.replaceWith(erasedRow());
  }
  return events.filter((event) => !tombstones.includes(event)).map(message);
}

function showRooms() {
  $("rooms").replaceChildren(...me.rooms.map((one) => h("button", { ariaCurrent: one.name === room.name, onclick: () => enter(one) }, `#${one.name}`)));
}

/** @param {import("@pushd/client").Member} member */
function memberRow({ id, info, status }) {
  const badge = h("span", { className: status === "available" ? "badge good" : "badge" }, text(status).slice(0, 20));
  const row = h("li", { className: "row" }, info.name, badge);
  if (room.owner === me.user && id !== me.user) row.append(button("Remove", () => call("/remove", { room: room.name, member: id })));
  return row;
}

/** @param {string} user @param {boolean} typing */
function showTyping(user, typing) {
  clearTimeout(typists.get(user));
  if (typing) typists.set(user, setTimeout(() => showTyping(user, false), typingMs));
  else typists.delete(user);
  $("typing").textContent = [...typists.keys()].map((name) => `${name} is typing`).join(", ");
}

/** @param {import("@pushd/client").PushdEvent} event */
function receive(event) {
  if (event.sender && event.sender !== me.user) showTyping(event.sender, event.type === "typing");
  if (!event.cursor) return; // ephemeral
  const view = $("scroll");
  const atBottom = view.scrollHeight - view.scrollTop - view.clientHeight < 40;
  $("messages").append(...rowsOf([event]));
  if (atBottom) view.scrollTop = view.scrollHeight;
}

/** Prepends a page of history, and returns its cursor. @param {{before?: number | string, epoch?: number}} position */
async function loadOlder({ before, epoch }) {
  const { signal } = visit;
  $("older").disabled = true;
  try {
    const page = await client.history(`chat.${room.name}`, { before, epoch, limit: pageSize });
    if (signal.aborted) return;
    const fromBottom = $("scroll").scrollHeight - $("scroll").scrollTop;
    $("messages").prepend(...rowsOf(page.events));
    $("older").hidden = !page.has_older;
    $("older").onclick = () => loadOlder(page);
    $("scroll").scrollTop = $("scroll").scrollHeight - fromBottom;
    return page.cursor;
  } finally {
    if (!signal.aborted) $("older").disabled = false;
  }
}

/** @param {Room} next */
async function enter(next) {
  visit.abort();
  visit = new AbortController();
  room = next;
  erased.clear();
  showRooms();
  $("title").textContent = `#${room.name}`;
  $("older").hidden = true;
  for (const id of ["messages", "members"]) $(id).replaceChildren();
  for (const user of typists.keys()) showTyping(user, false);

  const after = await loadOlder({ before: "latest" });
  if (!after) return;
  const members = new Members();
  const subscription = client.subscribe(`chat.${room.name}`, {
    after,
    types: ["*", "pushd.erased"], // an erased message keeps its row
    presence: { status: $("status").value },
    onEvent: receive,
    onGap: () => notify("Some messages expired while you were offline."),
    onPresence: (change) => {
      members.take(change);
      $("members").replaceChildren(...[...members.values()].map(memberRow));
    },
    onError: (error) => {
      if (error.code !== "forbidden") return showError(error);
      notify(`You were removed from #${next.name}.`);
      enter(me.rooms[0]);
    },
  });
  $("status").onchange = () => subscription.setStatus($("status").value);
  visit.signal.onabort = () => subscription.close();
}

async function enableNotifications() {
  await enablePush(client, `notify.${me.user}`, await navigator.serviceWorker.register("/sw.js"));
  Object.assign($("push"), { textContent: "Notifications are on", disabled: true });
}

async function logOut() {
  try {
    const registration = await navigator.serviceWorker?.getRegistration();
    if (registration) await disablePush(client, registration);
  } finally {
    await call("/logout");
  }
}

$("me").textContent = `Signed in as ${me.user} (demo login)`;
$("push").hidden = !navigator.serviceWorker;
$("push").onclick = enableNotifications;
if (globalThis.Notification?.permission === "granted") enableNotifications().catch(showError); // also stops a previous user's
$("logout").onclick = logOut;
$("scroll").onscroll = () => $("scroll").scrollTop < 40 && !$("older").hidden && $("older").click();
$("text").oninput = () => {
  if (Date.now() - lastTyped < typingMs / 2) return;
  lastTyped = Date.now();
  client.publish(`chat.${room.name}`, undefined, { type: "typing", ack: "none" }).catch(showError);
};
$("form").onsubmit = (event) => {
  event.preventDefault();
  const draft = $("text").value;
  $("text").value = "";
  lastTyped = 0;
  client.publish(`chat.${room.name}`, draft).catch((error) => notify(`Could not confirm "${draft}": ${error.message}`));
};
await enter(room);
