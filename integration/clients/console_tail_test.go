//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// markup adds an element to a page that treats it as HTML.
const markup = "<img src=x><b>text</b>"

func (u *consoleUser) publishes(topic string, n int) {
	u.t.Helper()
	event := fmt.Sprintf(`{"topic":%q,"data":%q,"headers":{"note":%[2]q}}`, topic, markup)
	u.asks(http.MethodPost, "/v1/events", "["+strings.Repeat(event+",", n-1)+event+"]")
}

// wantOffsets checks that the tail lists each offset of a range once, newest first.
func (u *consoleUser) wantOffsets(newest, oldest int) {
	u.t.Helper()
	u.shows(".events summary b", fmt.Sprint(newest))
	var want []string
	for offset := newest; offset >= oldest; offset-- {
		want = append(want, fmt.Sprint(offset))
	}
	if got := u.run(`[...document.querySelectorAll(".events summary b")].map((b) => b.textContent).join()`); got != strings.Join(want, ",") {
		u.t.Errorf("got offsets %s, want %d down to %d", got, newest, oldest)
	}
}

func (u *consoleUser) usesTail() {
	u.t.Helper()
	topic := u.node.Name + ".tail"
	u.visits("topics/"+topic, "live 0 events")
	for i, transport := range []string{"poll", "longpoll", "sse", "ws"} {
		u.presses("Pause", "paused")
		u.fills("Transport", transport)
		u.sees(fmt.Sprintf("live %d event", i))
		u.publishes(topic, 1)
		u.wantOffsets(i+1, 1)
	}
	u.presses("4 ", "Header note "+markup, "paused")
	u.shows(".events pre", markup)
	u.publishes(topic, 3)
	u.sees("paused 4 events, 3 new")
	u.presses("Resume", "live 7 events")
	u.wantOffsets(7, 1)
	u.asks(http.MethodDelete, "/v1/topics/"+topic, "")
	u.publishes(topic, 1)
	u.sees("The topic was recreated.", "live 8 events")
}

func (u *consoleUser) erasesAnEvent() {
	u.t.Helper()
	topic := u.node.Name + ".tail"
	u.publishes(topic, 1)
	u.visits("topics/"+topic+"?event=2", "Header note "+markup)
	u.cancels("Erase…", "Erase event 2 of "+topic)
	u.finds("/v1/topics/"+topic+"/events?after=-1", `"note"`)
	u.presses("Erase…", "permanently")
	u.presses("Erase event", "Erased event 2", "Type pushd.erased")
	u.shows(".events pre", "{}")
	u.finds("/v1/topics/"+topic+"/events?after=-1", "pushd.erased")
	u.finds("/v1/topics/"+topic+"/events?before=2", `"note"`)
	u.asks(http.MethodPost, "/v1/events", `[{"topic":"`+topic+`","data":{"id":820982911946154509}}]`)
	u.visits("topics/"+topic+"?event=3", "820982911946154509")
}

// shiftingScrollBack publishes before every request, and shortens the pages.
const shiftingScrollBack = `(async () => {
	const { client } = await import("./page.js"), { readBefore } = await import("./history.js");
	const history = client.history.bind(client);
	client.history = async (topic, options) => {
		await client.publishBatch(Array(7).fill({ topic, data: 1 }));
		return history(topic, { ...options, limit: Math.min(options.limit, 20) });
	};
	const offsets = [];
	for (let page = { more: true }; page.more;) {
		page = await readBefore("busy", { offset: offsets[0] ?? 131 }, 50, new AbortController().signal);
		offsets.unshift(...page.events.map((e) => e.offset));
	}
	const stale = await readBefore("busy", { offset: 131, epoch: 2 ** 31 }, 50, new AbortController().signal);
	if (stale.more || stale.events.length) return "got events of another epoch";
	return offsets.length === 130 && offsets.every((offset, i) => offset === i + 1) ? "" : "got " + offsets;
})()`

// seekOnALaggingNode gets the page of a node that lacks the newest events.
const seekOnALaggingNode = `(async () => {
	const { client } = await import("./page.js"), { readBefore } = await import("./history.js");
	client.history = async () => ({ events: [{ offset: 5 }], has_older: true, up_to_date: false });
	return readBefore("busy", { offset: 10 }, 50, new AbortController().signal).then(() => "a page", (err) => err.message);
})()`

func TestTheConsoleTailIsBoundedAndContiguous(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	u.sees("Healthy.")
	u.publishes("busy", 10)
	u.visits("topics/busy", "live 10 events")
	u.presses("Pause", "paused")
	u.publishes("busy", 1000)
	u.publishes("busy", 200)
	u.sees("10 events, 1,200 new")
	u.presses("Resume")
	u.wantOffsets(1210, 211)
	u.presses("Load older")
	u.wantOffsets(1160, 161)
	u.presses("Resume", "live 50 events")
	u.wantOffsets(1210, 1161)
	if got := u.run(shiftingScrollBack); got != "" {
		t.Errorf("scroll-back during publishes: %s, want offsets 1 to 130", got)
	}
	if got := u.run(seekOnALaggingNode); !strings.Contains(got, "catching up") {
		t.Errorf("a node that is behind: got %s, want an error that says so", got)
	}
}
