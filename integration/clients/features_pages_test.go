//go:build ci

package clients

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// testClientPages runs the scenarios of clientPage in Chromium. The last one kills a node.
func testClientPages(t *testing.T, nodes []*harness.Process) {
	b, reports := browser.Start(t), make(chan string, 100)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/token":
			rate, _ := strconv.Atoi(r.FormValue("rate"))
			_, _ = io.WriteString(w, clientsToken(r.FormValue("sub"), "**", rate))
		case "/report":
			reports <- r.FormValue("text")
		case "/kill":
			nodes[0].Kill()
		default:
			_, _ = fmt.Fprintf(w, clientPage, nodes[0].URL(""), nodes[1].URL(""), nodes[2].URL(""))
		}
	}))
	defer site.Close()
	await := func(t *testing.T) {
		select {
		case text := <-reports:
			if text != "ok" {
				t.Fatal(text)
			}
		case <-time.After(2 * harness.SlowWithin):
			t.Fatal("the page reports nothing")
		}
	}
	t.Run("tabs", func(t *testing.T) {
		for range 7 {
			b.NewTab(t, site.URL+"/tab")
			await(t)
		}
		nodes[0].Store("public.tabs", "to all")
		for range 7 {
			await(t)
		}
	})
	for _, name := range []string{"features", "cached", "failover"} {
		t.Run(name, func(t *testing.T) {
			b.NewTab(t, site.URL+"/"+name)
			await(t)
		})
	}
}

const clientPage = `<!doctype html><meta charset="utf-8"><script type="module">
const url = [%q, %q, %q], { Client, Members } = await import(url[1] + "/pushd.js");
const report = (text) => fetch("/report?" + new URLSearchParams({ text }), { method: "POST" });
const range = (n) => [...Array(n).keys()];
const user = (sub, rate = 0) => new Client({ url, pingMs: 20000, getToken: async () => (await fetch("/token?" + new URLSearchParams({ sub, rate }))).text() });
const admin = user("admin");
async function becomes(read, want) {
  for (const start = Date.now(); JSON.stringify(await read()) !== JSON.stringify(want); await new Promise((resolve) => setTimeout(resolve, 50))) {
    if (Date.now() - start > 30000) throw new Error(read + ": got " + JSON.stringify(await read()) + ", want " + JSON.stringify(want));
  }
}
const members = async () => (await admin.presence("cached")).count;
const scenarios = {
  async tab() {
    const c = new Client({ url: url[0] });
    c.subscribe("public.tabs", { via: "sse", pollMs: 500, onEvent: () => report("ok") });
    await becomes(() => c.state, "open");
    await c.history("public.tabs");
  },
  async features() {
    const limited = user("js-limited", 20), paced = Promise.all(range(45).map((i) => limited.publish("paced", i)));
    for (const via of ["ws", "sse", "longpoll", "poll"]) {
      const c = user(via), got = [], room = new Members();
      const subs = range(20).map((i) => c.subscribe(via + "." + i, { via, pollMs: 200, onEvent: (e) => got.push(e.sender), ...(!i && { presence: {}, onPresence: (p) => room.take(p) }) }));
      await becomes(() => c.state, "open");
      subs[0].setStatus(via);
      await admin.request("/v1/revocations", { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ sub: via }) });
      await Promise.all(range(20).map((i) => c.publish(via + "." + i, i)));
      await becomes(() => [got, subs.map((sub) => sub.via)], range(2).map(() => range(20).map(() => via)));
      await becomes(() => [room.get(via)?.info, room.get(via)?.status], ["trusted", via]);
      if (via !== "poll") await becomes(async () => {
        const { connections } = await (await admin.request("/v1/connections?sub=" + via)).json();
        for (const { id } of connections) await admin.request("/v1/connections/" + id, { method: "DELETE" }).catch(() => {});
        return [via, ...new Set(subs.map((sub) => sub.error?.code))];
      }, [via, "disconnected"]);
      c.close();
    }
    await becomes(async () => (await paced).map((r) => r.offset - 1), range(45));
  },
  async cached() {
    const got = [];
    for (const via of ["ws", "sse"]) user("cached-" + via).subscribe("cached", { via, presence: {}, onEvent: (e) => got.push(e.data) });
    await becomes(members, 2);
    // The browser may evict any cached page, which then loads again. A page that prevents caching does so every time.
    const loads = sessionStorage.loads = Number(sessionStorage.loads ?? 0) + 1;
    const reasons = JSON.stringify(performance.getEntriesByType("navigation")[0].notRestoredReasons?.reasons);
    if (loads > 4) throw new Error("the page is never restored from the back/forward cache: " + reasons);
    await new Promise((resolve) => {
      addEventListener("pageshow", (e) => e.persisted && resolve());
      setTimeout(() => location.assign("/away"), 100);
    });
    await becomes(async () => [got, await members()], [["missed", "missed"], 2]);
  },
  async away() {
    await becomes(members, 0);
    await admin.publish("cached", "missed");
    await new Promise(() => history.back());
  },
  async failover() {
    const c = user("writer"), vias = ["ws", "sse", "sse", "longpoll", "longpoll"], got = vias.map(() => []), calls = [];
    const subs = vias.map((via, i) => c.subscribe("story", { via, onEvent: (e) => e.end || got[i].push(e.data) }));
    await becomes(() => c.state, "open");
    for (const i of range(2000)) {
      calls.push(c.publish("story", i, { tries: 20 }));
      if (i === 500) fetch("/kill");
      if (i %% 20 === 0) await new Promise((resolve) => setTimeout(resolve));
    }
    await Promise.all([...calls, c.end("story", null, { tries: 20 })]);
    await becomes(() => subs.map((sub, i) => [sub.ended, got[i].length, got[i].every((n, at) => n === at)]), vias.map(() => [true, 2000, true]));
  },
};
scenarios[location.pathname.slice(1)]().then(() => report("ok"), (err) => report(err.stack));
</script>`
