package browser

// presencePage is a page that is present in a topic, by the client that the node
// serves, reports all that happens and does what it is told.
const presencePage = `<!doctype html><meta charset="utf-8"><title>who is here</title>
<script type="module">
const q = new URLSearchParams(location.search), me = q.get("me"), nodes = q.getAll("node");
const { Client, Members } = await import(nodes[0] + "/pushd.js");
const room = new Members();
let said = Promise.resolve();
const report = (more) => {
  const members = [...room.values()].map((m) => m.id + JSON.stringify(m.info ?? null)).sort().join(" ");
  const body = JSON.stringify({ me, members, count: room.count, ...more });
  said = said.then(() => fetch("/report?me=" + me, { method: "POST", body }));
};
const sub = new Client({ url: nodes }).subscribe(q.get("topic"), {
  via: q.get("via"), presence: { member: me, info: { page: me } },
  onPresence: (change) => { room.take(change); report({ left: (change.left ?? []).map((m) => m.id) }); },
  onEvent: (event) => report({ event: event.data }),
  onError: (err) => report({ error: err.message }),
});
for (;;) {
  const order = await (await fetch("/order?me=" + me)).json();
  sub.setInfo(order.info);
}
</script>`
