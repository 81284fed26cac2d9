//go:build ci

package clients

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// TestTheConsoleDoesWhatItsButtonsSay uses everything that the console shows, first at a node that asks for tokens, then at
// one that does not. Another node is asked for what has become of it.
func TestTheConsoleDoesWhatItsButtonsSay(t *testing.T) {
	t.Parallel()
	b := browser.Start(t)
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	nodes := harness.NewNodes(t, 4, append([]string{"--pusher-app", "shop:shop-key:shop-secret"}, harness.OpenFlags...)...)
	nodes[1].Args = append(nodes[1].Args, "--auth-hs256-key-file", secrets)
	for _, p := range nodes {
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	admin := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "ann", "--cap", "**=sub,pub,hist,pres", "--cap", "$cluster=admin", "--cap", "$topics=admin", "--cap", "$webhooks=admin", "--cap", "$consumers=admin", "--cap", "$policies=admin", "--cap", "$revocations=admin")
	reader := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "bob", "--cap", "hello=sub")

	guarded := openConsole(t, b, nodes[1], nodes[0])
	guarded.sees("The console keeps the token until")
	guarded.presses("Cancel", "This node requires authentication. Sign in to continue.")
	guarded.signsIn(admin)
	guarded.sees("Nodes and partitions are healthy. 4 nodes", "Memory not checked", "Warning: idle as leaders")
	covered := guarded.usesAll(nodes[3], admin, reader)
	guarded.staysSignedIn()

	open := openConsole(t, b, nodes[0], nodes[2])
	open.sees("Healthy. 3 nodes", "n3 alive")
	nodes[1].Kill()
	open.sees("n2 dead", "The cluster is degraded", "node n2 is down", "2 of 3 replicas up to date")
	for _, f := range neverRun(covered, open.usesAll(nodes[1], admin, reader)) {
		t.Errorf("the test never runs %s", f)
	}
}

// usesAll uses every control, and removes a node. It returns which of the console's functions have run.
func (u *consoleUser) usesAll(victim *harness.Process, admin, reader string) coverage {
	u.t.Helper()
	u.usesHeader(admin)
	u.usesTopics()
	u.usesUsage()
	u.listsScheduledEvents()
	u.usesEvents()
	u.usesTail()
	u.erasesAnEvent()
	u.usesPolicies()
	u.usesWebhooks()
	u.expandsAnErrorPage()
	u.usesConsumers()
	u.usesUsers()
	u.usesConnections()
	u.usesRejections()
	u.usesPusherApps()
	u.usesRevocations()
	u.usesTokens(admin, reader)
	u.usesCluster(victim.Name)
	u.usesOverview()
	u.diagnoses()
	covered := u.coverage()
	u.wantEverythingUsed()
	return covered
}

func (u *consoleUser) usesHeader(admin string) {
	u.t.Helper()
	for _, page := range []string{"Topics", "Policies", "Webhooks", "Consumers", "Users", "Connections", "Rejections", "Presence", "Pusher apps", "Cluster", "Tokens", "Revocations", "Overview"} {
		u.presses(page)
		u.shows("h1", page)
	}
	u.resizes(390)
	u.presses("Menu", "Policies")
	u.resizes(1280)
	u.presses("Skip to content")
	if focused := u.run(`document.activeElement.id`); focused != "main" {
		u.t.Errorf("after “Skip to content” the focus is at %q, want main", focused)
	}
	if u.run(`document.getElementById("use-token").textContent`) == "Sign in" {
		u.signsIn(admin)
	}
	u.presses("Sign out")
	u.cancels("Sign in")
	u.signsIn(admin)
}

func (u *consoleUser) signsIn(token string) {
	u.t.Helper()
	u.presses("Sign in")
	u.fills("Token", token)
	u.presses("Sign in", "Sign out")
}

// staysSignedIn returns from the guide, which loads the console again, and signs out.
func (u *consoleUser) staysSignedIn() {
	u.t.Helper()
	u.presses("Console", "Sign out", "n1 alive")
	if kept := u.run(`JSON.stringify([{ ...localStorage }, document.cookie, location.href])`); strings.Contains(kept, "eyJ") {
		u.t.Errorf("got %s, want the token in session storage only", kept)
	}
	u.presses("Sign out", "Sign in to continue.")
	u.calls("Page.reload", nil)
	u.sees("The console keeps the token until")
}

// usesOverview looks at the plots, which have something to show by now.
func (u *consoleUser) usesOverview() {
	u.t.Helper()
	u.visits("", "Published", "Median")
	u.run(`(async () => {
	for (;;) {
		const plot = await findControl("svg", ""), { left, top } = plot.getBoundingClientRect();
		plot.dispatchEvent(new PointerEvent("pointermove", { clientX: left + 1, clientY: top + 1 }));
		const shown = plot.closest("figure").querySelector(".times").textContent;
		plot.dispatchEvent(new PointerEvent("pointerleave"));
		if (/\d\d:\d\d:\d\d$/.test(shown)) return "";
		await new Promise((done) => new MutationObserver(done).observe(plot.closest(".plots"), { childList: true })); // a second sample
	}
})()`)
}

func (u *consoleUser) usesTopics() {
	u.t.Helper()
	hello, help := u.node.Name+".hello", u.node.Name+".help"
	u.visits("topics/"+hello, "No stored events", "live 0 events")
	u.presses("New event")
	u.fills("Payload", `{"by":"console"}`)
	u.fills("Event type", "created")
	u.presses("Publish", "Published at offset 1.", "live 1 event")
	u.finds("/v1/topics/"+hello+"/events", `"type":"created"`)
	u.finds("/v1/topics/"+hello+"/events", `"content_type":"application/json","data":{"by":"console"}`)

	u.cancels("Edit retention…")
	u.presses("Edit retention…")
	u.fills("Max age", "24h")
	u.fills("Max events", "70")
	u.fills("Max size", "100000")
	u.fills("Presence", "on")
	u.fills("When full", "drop")
	u.presses("Save", "Saved "+hello, "Retention 24h, 70 events, 98 KiB")
	u.finds("/v1/policies/"+hello, `"max_age":"24h","max_events":70,"max_bytes":100000`)
	u.presses("Members", "0 members in "+hello)
	u.presses(hello, "Retention 24h")
	u.presses("Subscribers", "0 connections")

	u.asks(http.MethodPost, "/v1/topics/"+help+"/events", "1")
	u.visits("topics?limit=1", "Prefix")
	u.run(`document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "/", bubbles: true }))`)
	if focused := u.run(`document.activeElement.name`); focused != "prefix" {
		u.t.Errorf("the key / leads to %q, want the field for a prefix", focused)
	}
	u.run(`document.forms[0].requestSubmit()`) // as Enter does
	u.fills("Prefix", help)
	u.sees(help + " 1")
	u.fills("Prefix", u.node.Name+".hel")
	u.sees(hello + " 1")
	u.presses("Next page", help+" 1")
	u.presses("First page", hello+" 1")
	u.asks(http.MethodPost, "/v1/topics/"+help+"/events", "2")
	u.fills("Sort by", "events")
	u.sees(help+" 2", "Top 1 of 2 topics. Enter a prefix to narrow the list. Topic Events")
	u.presses("Tail all topics", "live 0 events")
	u.asks(http.MethodPost, "/v1/topics/"+help+"/events", "3")
	u.presses("3 ", "Topic "+help)
	u.presses(help, "live 3 events")
	u.visits("topics")
	u.presses(hello, "Retention 24h")
}

// usesEvents browses the events of a topic, and deletes it.
func (u *consoleUser) usesEvents() {
	u.t.Helper()
	hello := u.node.Name + ".hello"
	u.asks(http.MethodPost, "/v1/events", "["+strings.Repeat(`{"topic":"`+hello+`","data":"more"},`, 98)+`{"topic":"`+hello+`","data_base64":"/wABAg==","headers":{"region":"eu"}}]`)
	u.finds("/v1/topics/"+hello, `"first_offset":31,"last_offset":100`)
	u.visits("topics")
	u.visits("topics/" + hello)
	u.sees("live 50 events")
	u.shows("summary b", "100")
	u.presses("Load older", "paused 70 events", "Start of retained history.")
	u.wantOffsets(100, 31)
	u.fills("Filter", "REGION")
	u.sees("1 of 70 events")
	u.fills("Filter", "")
	u.cancels("Go to…")
	u.presses("Go to…")
	u.fills("Offset", "40")
	u.presses("Go", "paused 10 events")
	u.wantOffsets(40, 31)
	u.presses("39 ", "Content type text/plain")
	u.presses("Go to…")
	u.fills("Or local time", "2026-01-01T00:00:00")
	u.presses("Go", "paused 1 event")
	u.shows("summary b", "31")
	u.visits("topics/"+hello+"?event=7", "Offset 7 is not retained")
	u.presses("Resume", "live 50 events")
	u.visits("topics/"+hello+"?event=100", "Header region eu", "000000 ff 00 01 02")

	u.cancels("Delete…", "70 events will be deleted permanently")
	u.presses("Delete…")
	u.presses("Delete topic", "Deleted "+hello)
	u.finds("/v1/topics/"+hello, "no_such_topic")
}

func (u *consoleUser) usesWebhooks() {
	u.t.Helper()
	r := harness.NewReceiver(u.t, func(n int, d harness.Delivery) int {
		if d.Body == "fails" && d.Attempt == "1" {
			return http.StatusTeapot
		}
		return http.StatusOK
	})
	u.visits("webhooks", "No webhooks.")
	u.cancels("Add webhook…")
	u.presses("Add webhook…")
	u.fills("URL", r.Server.URL)
	u.fills("Topics", "orders.** parcels")
	u.fills("Description", "first")
	u.fills("Event types", "paid")
	u.fills("Order", "ordered")
	u.fills("Format", "cloudevents")
	u.fills("Owner", "initech")
	u.presses("Create", "whsec_")
	u.presses("Done", "active", "Owner initech", "Format cloudevents")
	u.finds("/v1/webhooks", `"topics":["orders.**","parcels"],"types":["paid"],"ordering":"ordered"`)
	u.dismissesTheMenu()
	u.picksTwice("Edit…")
	u.fills("URL", "https://user@example.com/")
	u.presses("Save", "must not contain a user name")
	u.fills("URL", r.Server.URL)
	u.fills("Topics", "orders.**")
	u.fills("Event types", "")
	u.fills("Order", "parallel")
	u.fills("Description", "second")
	u.fills("Format", "standard")
	u.fills("Owner", "acme")
	u.presses("Save", "Description second")
	u.finds("/v1/webhooks", `"topics":["orders.**"],"types":[],"ordering":"parallel"`)
	u.usesAttempts(r)
	u.picksTwice("Rotate secret…")
	u.presses("Rotate", "whsec_")
	u.presses("Done")
	u.usesWebhookList(r)
}

// usesWebhookList adds a second webhook, searches the list, and deletes both.
func (u *consoleUser) usesWebhookList(r *harness.Receiver) {
	u.t.Helper()
	u.asks(http.MethodPost, "/v1/webhooks", `{"url":"`+r.Server.URL+`/second","topics":["parcels"]}`)
	u.usesWebhookFilters(r.Server.URL, r.Server.URL+"/second")
	u.visits("webhooks?limit=1")
	u.presses("Next page", "First page")
	u.presses("First page", "Next page")
	u.fills("Filter", "PARCELS")
	u.presses("Search")
	u.shows("tbody tr:only-child a", r.Server.URL+"/second")
	u.fills("Show", "unhealthy")
	u.presses("Search", "No matching webhooks.")
	for range 2 {
		u.visits("webhooks", r.Server.URL)
		u.presses(r.Server.URL, "Latest attempts")
		u.picksTwice("Delete…", "Delivery to")
		u.presses("Delete webhook", "Add webhook…")
	}
	u.sees("No webhooks.")
	u.finds("/v1/webhooks", `"webhooks":[]`)
}

// usesAttempts has the webhook in view send events, some of them again.
func (u *consoleUser) usesAttempts(r *harness.Receiver) {
	u.t.Helper()
	orders := "orders." + u.node.Name
	u.presses("Pause", "State paused")
	u.finds("/v1/webhooks", `"state":"paused"`)
	u.presses("Resume", "State active")
	u.finds("/v1/webhooks", `"state":"active"`)
	u.picks("Retry now", "Retry started.")
	u.presses("Send test event", "The endpoint returned 200")
	u.asks(http.MethodPost, "/v1/topics/"+orders+"/events", "fails")
	u.sees("418 "+orders+" #1 1", "200 "+orders+" #1 2") // status, topic, offset and attempt
	u.presses(orders+" #1", "Size 5 bytes")
	u.run(`history.back()`)
	u.sees("Latest attempts", "418 "+orders+" #1 1")
	u.searchesAttempts("Topic", "elsewhere", "No matching attempts.")
	u.searchesAttempts("Topic", orders, "200 "+orders+" #1 2")
	u.searchesAttempts("Event ID", "none", "No matching attempts.")
	u.searchesAttempts("Event ID", "", "200 "+orders+" #1 2")
	u.presses("Failed only")
	u.shows(`[aria-label="Attempts"] tbody tr:only-child .badge`, "418")
	u.presses("Details…", "Status 418", "at the earliest")
	u.presses("Resend", "The endpoint returned 200")
	u.picksTwice("Redeliver…")
	u.presses("Redeliver", "Redelivery started.")
	u.picksTwice("Replay…")
	u.fills("Since", "earliest")
	u.presses("Replay", "Replay started.")
	r.Wait("the event four times", func(got []harness.Delivery) bool {
		n := 0
		for _, d := range got {
			if d.Topic == orders {
				n++
			}
		}
		return n >= 4
	})
}

func (u *consoleUser) usesConnections() {
	u.t.Helper()
	u.other.EventSource("/v1/events?topic=room&presence=1&member=ann")
	u.other.EventSource("/v1/events?topic=room&presence=1&member=bob&status=%22away%22")
	u.visits("presence")
	u.presses("room", "2 members in room")
	u.visits("presence")
	u.fills("Topic", "room")
	u.presses("Show members", "2 members in room", "ann", `bob "away"`)
	u.visits("presence/other", "0 members")
	u.fills("Topic", "room")
	u.presses("Show members", "2 members in room")
	u.visits("presence/room?limit=1", "ann")
	u.presses("Next page", "bob")
	u.presses("First page", "ann")
	u.visits("connections")
	u.fills("Topic", "room")
	u.fills("User", "nobody")
	u.fills("Node", u.other.Name)
	u.fills("Transport", "sse")
	u.presses("Search", "0 connections")
	u.visits("connections?topic=room&limit=1", "2 connections", "SSE")
	u.presses("Next page", "First page")
	u.presses("First page", "Next page")
	u.cancels("Disconnect 127.0.0.1", "Most clients reconnect")
	for left := range 2 {
		u.presses("Disconnect 127.0.0.1")
		u.presses("Disconnect", "Disconnected 127.0.0.1", fmt.Sprint(1-left, " connection"))
	}
	u.finds("/v1/connections?topic=room", `"total":0`)
}

func (u *consoleUser) usesTokens(admin, reader string) {
	u.t.Helper()
	u.visits("tokens", "Paste a token")
	if shown := u.run(`document.forms[0].elements.token.value`); shown != "" {
		u.t.Errorf("the token field has %q, want it empty", shown)
	}
	u.presses("Inspect", "User ann")
	u.fills("Token", reader)
	u.fills("Test topic", "hello")
	u.presses("Inspect", "User bob", "Effective permissions", "subscribe to hello yes")
	if u.node.Args[len(u.node.Args)-2] == "--auth-hs256-key-file" {
		u.sees("read history of hello no", "publish to hello no", "manage the cluster, connections and statistics no")
	}
	u.fills("Token", "e30."+base64.RawURLEncoding.EncodeToString([]byte(`{"cap":"[\"a=b.*=sub,end\"]"}`))+".")
	u.presses("Inspect", "a=b.* subscribe, end topics")
	u.fills("Token", admin)
	u.presses("Inspect", "User ann", "publish to hello yes")
	u.presses("Sign in with this token", "Nodes and partitions")
}

func (u *consoleUser) usesCluster(victim string) {
	u.t.Helper()
	u.visits("cluster", "Each topic belongs to one partition")
	before := u.leaderOf0()
	u.cancels("Transfer leadership of partition 0…", "No event is lost.")
	u.presses("Transfer leadership of partition 0…")
	to := u.run(`findControl("select", "New leader").then((el) => el.value)`)
	u.fills("New leader", to)
	u.presses("Transfer", "partitions will change")
	u.other.Wait("another leader of partition 0", func() error {
		if now := u.leaderOf0(); now == before || now == "" {
			return fmt.Errorf("it is %q", now)
		}
		return nil
	})
	u.cancels("Rebalance…")
	u.presses("Rebalance…")
	u.presses("Rebalance")
	u.cancels("Remove "+victim+"…", "The node cannot rejoin")
	u.presses("Remove " + victim + "…")
	u.presses("Remove node")
	u.other.WaitState(victim, "")
}

func (u *consoleUser) leaderOf0() string {
	u.t.Helper()
	s, err := u.other.Status()
	if err != nil {
		u.t.Fatal(err)
	}
	return s.Partitions[0].Leader
}
