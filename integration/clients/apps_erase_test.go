//go:build ci

package clients

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// startEdge adds an edge node to the application's cluster.
func (a *exampleApp) startEdge() *harness.Process {
	port, err := strconv.Atoi(a.logged(`Node 1: http://[\d.]+:(\d+)`))
	if err != nil {
		a.T.Fatal(err)
	}
	file := func(name string) string {
		found, _ := filepath.Glob(filepath.Join(a.scratch, "*", name)) // the pattern is valid
		return cmp.Or(found...)
	}
	return harness.StartNode(a.T, "edge", "join", fmt.Sprint("127.0.0.1:", port+2), "--role", "edge",
		"--cluster-key-file", file("cluster.key"), "--auth-hs256-key-file", file("auth.key"))
}

// useNode gives the page only this node, from its next load on.
func (p appPage) useNode(node *harness.Process) {
	source := fmt.Sprintf(`{ const real = fetch; fetch = async (to, init) => to === "/nodes" ? Response.json([%q]) : real(to, init); }`, node.URL(""))
	err := cmp.Or(p.tab.Call("Page.enable", nil, nil), p.tab.Call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": source}, nil))
	if err != nil {
		p.t.Fatal(err)
	}
}

func TestExampleAppChatErasesAMessage(t *testing.T) {
	app := startExampleApp(t, "chat")
	edge, ann, bob := app.startEdge(), app.visit("ann"), app.visit("bob")
	bothShow := func(messages string) {
		t.Helper()
		for _, p := range []appPage{ann, bob} {
			p.until(fmt.Sprintf(`texts("#messages p").join() === %q`, messages))
		}
	}
	reload := func() {
		for _, p := range []appPage{ann, bob} {
			p.eval(`location.hash = "#design"`)
			p.reload("Ann available")
			p.eval(`window.confirm = () => true`)
		}
	}
	bob.useNode(edge)
	reload()
	bob.want(`call("/nodes")`, edge.URL(""))
	say := func(p appPage, text string) { p.fill("text", text); p.click("Send"); p.shows(text) }
	say(bob, "@ann my secret")
	say(bob, "typo")
	say(ann, "kept")
	bob.eval(fmt.Sprintf(`window.own = new (await import("/pushd.js")).Client({ url: %q, token: (await call("/token")).token })`, edge.URL("")))
	bob.eval(`window.hers = { ...await own.publish("chat.design", { offset: 3 }, { type: "deleted" }), room: "design", offset: 3 }`)
	bob.want(`outcome(own.erase(hers))`, "forbidden")
	bob.want(`outcome(call("/erase", hers))`, "only its author or the room's owner can erase a message")
	bob.want(`outcome(call("/erase", { ...hers, offset: 99 }))`, "there is no such message")
	serves := func(url string) bool {
		return ann.eval(fmt.Sprintf(`JSON.stringify(await new (await import("/pushd.js")).Client({ url: %q, token: %q })
			.history(["chat.design", "notify.ann"])).includes("secret")`, url, app.adminToken())) == "true"
	}
	app.WaitFor("the notification", func() bool {
		return ann.eval(fmt.Sprintf(`(await (await direct(%q)).history("notify.ann")).events.length`, app.adminToken())) == "1"
	})

	const erased, rest = "This message was erased.,", `kept,{"offset":3}`
	ann.click("Erase")
	bothShow(erased + "typo," + rest)
	bob.click("Erase")
	bothShow(erased + erased + rest)
	reload()
	bothShow(erased + erased + rest)
	for _, url := range []string{app.logged(`Node 1: (\S+)`), app.logged(`Node 2: (\S+)`), app.logged(`Node 3: (\S+)`), edge.URL("")} {
		app.WaitFor(url+" to drop the message and its notification", func() bool { return !serves(url) })
	}
}
