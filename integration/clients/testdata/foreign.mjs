// Reads a topic by clients that know nothing of pushd, and says what each gets.
import { fetchEventSource } from "@microsoft/fetch-event-source";
import { EventSource } from "eventsource";
import ReconnectingWebSocket from "reconnecting-websocket";
import WebSocket from "ws";

globalThis.window = globalThis; // fetch-event-source is made for pages
const url = process.argv[2] + "/v1/events?topic=foreign&after=earliest";
const socketURL = url.replace("http", "ws");
const say = (client, event) => console.log(client + " " + event.n);

new EventSource(url).onmessage = (e) => say("eventsource", JSON.parse(e.data));

fetchEventSource(url, {
  openWhenHidden: true,
  onmessage(ev) {
    const event = JSON.parse(ev.data);
    if (!ev.event) say("fetch-event-source", event);
  },
});

// Without a subprotocol each event is a frame. This client does not connect again.
new WebSocket(process.argv[3].replace("http", "ws") + "/v1/events?topic=foreign&after=earliest").on("message", (data) => say("ws", JSON.parse(data)));

let cursor = "earliest";
const socket = new ReconnectingWebSocket(() => socketURL.replace("earliest", cursor), "pushd.v1.json", { WebSocket });
socket.onmessage = (m) => {
  const { event } = JSON.parse(m.data);
  if (!event) return;
  cursor = event.cursor;
  say("reconnecting-websocket", event.data);
};
