//go:build ci

package clients

import (
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

const findingFixtures = `
const cluster = (status) => ({ health: { status, problems: ["P"], warnings: [] } });
const webhook = (fields) => ({ id: "w", url: "U", state: "active", state_reason: "", last_error: "1970-01-01T00:00:00Z 500", lag: { events: 0 }, stats: { dead: 1 }, ...fields });
const budget = (limit, ...used) => budgetReport({ nodes: [{ node: "a" }, { node: "b", samples: used.map((n) => ({ client_memory_bytes: n, client_memory_limit_bytes: limit })) }] }).findings;
const memory = (limit) => memoryReport("go_memstats_sys_bytes 1.2e+09\ngo_memstats_heap_released_bytes 2e+08\ngo_gc_gomemlimit_bytes " + limit).findings;
`

// diagnoses checks the overview's findings for states that are costly to produce in a real cluster.
func (u *consoleUser) diagnoses() {
	u.t.Helper()
	for findings, want := range map[string]string{
		`clusterFindings(cluster("healthy"))`:                                "",
		`clusterFindings(cluster("degraded"))`:                               "warn: The cluster is degraded",
		`clusterFindings(cluster("critical"))`:                               "bad: The cluster is critical",
		`webhookFindings([webhook(), webhook({ state: "disabled" })], 1000)`: "warn: 2 webhooks need attention",
		`webhookFindings([webhook()], 1000)`:                                 "warn: Webhook had recent failures: U",
		`webhookFindings([webhook({ state: "disabled" })], 1000)`:            "warn: Webhook disabled: U",
		`webhookFindings([webhook(), webhook({ state: "paused" })], 600000)`: "",
		`webhookFindings(Array(7).fill(webhook({ state: "verifying" })), 0)`: "warn: 7 webhooks need attention",
		`consumerFindings(["", ...Array(6).fill("R")].map((state_reason) => webhook({ name: "c", state_reason, leased: 0 }))).slice(4)`:                  "warn: Consumer is behind: c,warn: 1 more consumer is behind",
		`consumerFindings([1, 2].map((events) => ({ name: "c", state_reason: "an event of t has been leased for 1m23s", lag: { events }, leased: 1 })))`: "warn: A job is running long: c,warn: Consumer is behind: c",
		`budget(100, 49)`: "",
		`[...budget(100, 60), ...budget(100, 90)].sort(bySeverity)`: "bad: Memory pressure on b,warn: Memory pressure on b",
		`budget(0, 49)`:       "",
		`budget(100, 60)`:     "warn: Memory pressure on b",
		`budget(100, 90, 10)`: "bad: Memory pressure on b",
		`memory("1.1e+09")`:   "warn: Memory pressure on this node",
		`memory("1.2e+09")`:   "",
	} {
		got := u.run(`import("./health.js").then(({ bySeverity, clusterFindings, consumerFindings, webhookFindings, memoryReport, budgetReport }) => {` + findingFixtures +
			`return [...` + findings + `].map((f) => f.level + ": " + f.title).join(); })`)
		if got != want {
			u.t.Errorf("%s: got %q, want %q", findings, got, want)
		}
	}
	u.warnsOnce()
	u.showsARemedy()
}

// showsARemedy expects the overview. It replaces the node's metrics by those of one that is short of memory.
func (u *consoleUser) showsARemedy() {
	u.t.Helper()
	u.run(`import("./page.js").then(({ client }) => {
	const request = client.request;
	client.request = async function (path, ...rest) {
		const metrics = "go_memstats_sys_bytes 1e+09\ngo_memstats_heap_released_bytes 0\ngo_gc_gomemlimit_bytes 1e+09\n";
		return path === "/metrics" ? new Response(metrics) : request.call(this, path, ...rest);
	};
	return "";
})`)
	u.visits("topics")
	u.visits("", "Remedy: Raise the container's memory limit or GOMEMLIMIT")
	u.shows(".finding code", "GOMEMLIMIT")
}

// warnsOnce checks that the overview repeats neither a finding nor a warning that several nodes have.
func (u *consoleUser) warnsOnce() {
	u.t.Helper()
	const warnings = `["idle", "node a: consumer c: hung", "node a: unsafe", "node b: consumer c: full", "node b: consumer d: hung", "node b: unsafe", "node b: 1 more consumers need attention: ls"]`
	for behind, want := range map[string]string{
		`[]`:                             "idle|node a: consumer c: hung|nodes a, b: unsafe|node b: consumer c: full|node b: consumer d: hung|node b: 1 more consumers need attention: ls",
		`["c"]`:                          "idle|nodes a, b: unsafe|node b: consumer d: hung|node b: 1 more consumers need attention: ls",
		`["c", "d", "e", "f", "g", "h"]`: "idle|nodes a, b: unsafe",
	} {
		consumers := `[{name: "d"}, ...` + behind + `.map((name) => ({name, state_reason: "hung"}))]`
		if got := u.run(`import("./health.js").then((m) => m.otherWarnings(` + warnings + `, ` + consumers + `).join("|"))`); got != want {
			u.t.Errorf("with findings for %s: got %q, want %q", behind, got, want)
		}
	}
}

// wantFit checks that neither the page nor a table scrolls sideways.
func (u *consoleUser) wantFit() {
	u.t.Helper()
	if wide := u.run(`[...document.querySelectorAll("html, .scroll, table")].filter((el) => el.scrollWidth > el.clientWidth).map((el) => el.localName + " of " + location).join()`); wide != "" {
		u.t.Errorf("too wide for the screen: %s", wide)
	}
}

func (u *consoleUser) resizes(width int) {
	u.t.Helper()
	u.calls("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false})
}

func TestTheConsoleReportsAFailingWebhookOnAPhone(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1", harness.OpenFlags...)
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return http.StatusInternalServerError })
	u := openConsole(t, b, node, node)
	u.resizes(390)
	u.sees("Healthy.", "Memory on this node:")
	u.asks(http.MethodPost, "/v1/webhooks", `{"url":"`+r.Server.URL+`","topics":["orders"],"max_attempts":1,"description":"`+markup+`"}`)
	u.publishes("orders", 1)
	u.finds("/v1/webhooks", `"dead":1`)
	for _, page := range [][]string{{"Webhooks", "failing"}, {"Topics", "orders"}, {"Cluster", "Partition 0"}, {"Overview", "1 event dead-lettered", "Remedy:"}} {
		u.presses("Menu")
		u.presses(page[0], page[1:]...)
		u.wantFit()
	}
	u.presses("Webhook failing: "+r.Server.URL, "Description "+markup, "ID wh_")
	u.wantFit()
	u.presses("$webhook.dead.", "live 1 event")
	u.wantFit()
}

func TestTheConsolePutsTheVerdictBeforeFailingWebhooks(t *testing.T) {
	t.Parallel()
	b, nodes := browser.Start(t), harness.NewNodes(t, 4, harness.OpenFlags...)
	nodes[3].Args = append(nodes[3].Args, "--role", "edge")
	for _, p := range nodes {
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return http.StatusInternalServerError })
	u := openConsole(t, b, nodes[0], nodes[0])
	for _, customer := range []string{"/a", "/b", "/c"} {
		u.asks(http.MethodPost, "/v1/webhooks", `{"url":"`+r.Server.URL+customer+`","topics":["orders"]}`)
	}
	u.publishes("orders", 1)
	u.sees("3 replicas each. 3 webhooks need attention", "Edge node")
	nodes[2].Kill()
	u.shows(".finding:first-child h2", "The cluster is degraded")
	u.sees("3 webhooks need attention")
	u.shows(".finding.warn:last-child h2", "3 webhooks need attention")
	u.photographs("overview")
	u.presses("3 webhooks need attention", "Unhealthy only", r.Server.URL+"/c")
	u.visits("cluster", "n4 alive edge")
}

func TestAWebhooksDeadLetterLinksToItsEvent(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1", harness.OpenFlags...)
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return http.StatusInternalServerError })
	u := openConsole(t, b, node, node)
	u.asks(http.MethodPost, "/v1/webhooks", `{"url":"`+r.Server.URL+`","topics":["orders"],"max_attempts":1}`)
	u.asks(http.MethodPost, "/v1/topics/orders/events", "fails")
	for cell, shown := range map[string]string{"1": "Size 5 bytes", "2": "Header pushd-dead-topic orders"} {
		u.visits("webhooks")
		u.presses(r.Server.URL, "max_attempts reached")
		appPage{t, u.tab}.screenshotAt("webhook", 1280)
		u.run(`findControl('[aria-label="Dead letters"] td:nth-child(` + cell + `) a', "").then((a) => (a.click(), ""))`)
		u.sees(shown)
	}
}

func TestTheGuideSiteHighlightsCodeAndFitsTheScreen(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	for _, width := range []int{1280, 390} {
		u.resizes(width)
		for _, page := range []struct{ name, text, token string }{{"web-page", "<script", ".language-html .hljs-keyword"}, {"http-api", "/v1/topics", ".hljs"}, {"configuration", "PUSHD_NODE_NAME", ".hljs"}} {
			u.calls("Page.navigate", map[string]any{"url": node.URL("/docs/" + page.name)})
			u.sees(page.text)
			u.run(`new Promise(function look(done) { document.querySelector("` + page.token + `") ? done("") : requestAnimationFrame(() => look(done)); })`)
			u.wantFit()
			if got := u.run(`[...document.querySelectorAll("pre:not([tabindex])")].find((el) => el.scrollWidth > el.clientWidth)?.textContent`); got != "" {
				t.Errorf("%s at %d px: the keyboard cannot scroll %q", page.name, width, got)
			}
		}
	}
	u.resizes(1280)
	u.run(`findControl("nav a", "Console").then(() => "")`) // the list of pages was collapsed
	u.run(`findControl("nav ul ul a", "Storage").then(() => "")`)
	u.resizes(390)
	u.run(`new Promise(function look(done) { document.querySelector("nav details").open ? requestAnimationFrame(() => look(done)) : done(""); })`)
	for _, text := range u.tab.Errors {
		t.Errorf("the browser logged an error: %s", text)
	}
}
