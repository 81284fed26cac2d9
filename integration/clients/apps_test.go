//go:build ci

package clients

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol/client"
)

func TestExampleAppChat(t *testing.T) {
	app := startExampleApp(t, "chat")
	ann, bob, phone := app.visit("ann"), app.visit("bob"), app.visit("bob")
	say := func(p appPage, text string) { p.fill("text", text); p.click("Send") }
	for _, p := range []appPage{ann, bob} {
		p.click("#design")
		p.shows("Ann available")
	}
	bob.fill("status", "busy")
	ann.shows("Bob busy")
	ann.eval(`new MutationObserver(() => window.indicator ||= $("typing").textContent).observe($("typing"), { childList: true })`)
	bob.fill("text", appMarkup)
	ann.until(`window.indicator === "bob is typing"`)
	bob.click("Send")
	ann.shows(appMarkup)
	bob.eval(`window.old = await direct((await call("/token")).token), old.publishBatch([{ topic: "chat.design", data: { sender: "ann" } }])`)
	bob.want(`outcome(call("/remove", { room: "design", member: "ann" }))`, "only the room's owner can remove a member")

	ann.eval(`new MutationObserver(() => window.reconnected = true).observe($("state"), { childList: true })`)
	app.crashNode("chat.design")
	say(ann, "one")
	say(ann, "two")
	for _, p := range []appPage{ann, bob} {
		p.until(`texts("#messages p").includes("two")`)
		p.want(`texts("#messages b, #messages p")`, "bob,"+appMarkup+`,bob,{"sender":"ann"},ann,one,ann,two`)
		p.shows("Bob busy")
	}
	ann.want(`window.reconnected`, "true")
	ann.screenshot("chat")

	for _, count := range []int{50, 100} {
		phone.until(fmt.Sprint(`all("#messages li").length === `, count))
		phone.eval(`$("scroll").scrollTop = 0, $("scroll").dispatchEvent(new Event("scroll"))`) // a hidden tab fires none
	}
	phone.until(`$("older").hidden`)
	phone.want(`texts("#messages p").map((text, i) => text === "Sample message " + (i + 1)).join("")`, strings.Repeat("true", 120))

	ann.click("Remove")
	bob.shows("You were removed from #design.")
	ann.until(`texts("#members li").join() === "Annavailable"`)
	phone.until(`texts("#rooms button").join() === "#general"`)
	bob.shows("Sample message 120")
	say(bob, "still here")
	phone.shows("still here")
	bob.want(`outcome(old.history("chat.design"))`, "token_expired")
	bob.want(`outcome((await direct((await call("/token")).token)).history("chat.design"))`, "forbidden")

	phone.click("Log out everywhere")
	phone.shows("Demo login")
	bob.shows("Demo login")
	bob.screenshot("login")
	bob.click("bob")
	bob.shows("still here")
	ann.want(`$("notice").textContent + $("state").textContent`, "Live")
}

func TestExampleAppDashboard(t *testing.T) {
	harness.NotShort(t)
	tool.Find(t, "pg_config")
	app := startExampleApp(t, "dashboard")
	db := postgres.Connect(t, app.logged(`psql '(.+)'`))
	page := app.visit("")
	page.shows("500 devices")
	page.eval(`window.first = $("devices").textContent`)
	page.until(`$("devices").textContent !== first`)
	page.screenshot("dashboard")
	page.want(`outcome((await direct()).publish("devices.1", {}))`, "unauthorized")
	matchesDatabase := func(site string) {
		t.Helper()
		postgres.Exec(t, db, "BEGIN; LOCK devices") // pauses the simulation
		want := postgres.QueryValue[string](t, db, `SELECT string_agg(format('%s %s %s °C', id, site, celsius), ',' ORDER BY id) FROM devices WHERE site LIKE $1`, site)
		page.until(fmt.Sprintf(`texts("#devices li").sort((a, b) => parseInt(a) - parseInt(b)).join() === %q`, want))
		postgres.Exec(t, db, "COMMIT")
	}

	postgres.Exec(t, db, "UPDATE devices SET celsius = celsius + 1")
	app.crashNode("devices.2")
	postgres.Exec(t, db, "BEGIN; INSERT INTO devices VALUES (501, 'north', 0); ROLLBACK")
	postgres.Exec(t, db, "UPDATE devices SET celsius = celsius + 1")
	postgres.Exec(t, db, "UPDATE devices SET site = $1 WHERE id = 2", appMarkup)
	matchesDatabase("%")
	page.reload("500 devices")
	matchesDatabase("%")

	page.fill("site", "north")
	page.shows("125 devices")
	postgres.Exec(t, db, "UPDATE devices SET celsius = celsius + 1")
	matchesDatabase("north")
}

func TestExampleAppWebhooks(t *testing.T) {
	app := startExampleApp(t, "webhooks")
	acme, globex := app.visit("acme"), app.visit("globex")
	acme.click("Add endpoint")
	acme.shows("active")
	id := acme.eval(`$("webhooks").firstChild.id`)
	acme.eval(`$("outage").checked = true, $("outage").onchange()`)
	acme.click("Create an order")
	acme.shows("500 simulated outage")
	acme.until(`texts("#webhooks .row .bad").join() === "failing"`)
	acme.screenshot("webhooks-failing")
	acme.want(fmt.Sprintf(`outcome((await direct(%q)).request("/v1/cluster"))`, app.adminToken()), "allowed")
	acme.want(`(await fetch("/demo-endpoint", { method: "POST", body: "{}" })).text()`, "invalid signature")

	app.crashNode("customers.acme.orders")
	acme.eval(`$("outage").click()`)
	acme.shows("200 Resend")
	acme.until(`texts("#webhooks .row .badge").join() === "active"`)
	acme.screenshot("webhooks")

	url, nextDelivery := customerEndpoint(t)
	globex.fill("url", url)
	globex.click("Add endpoint")
	globex.shows("active")
	secret := globex.eval(`$("notice").textContent.match(/whsec_\S+/)`)
	globex.want(`texts("#webhooks b")`, url)
	globex.want(`outcome((await direct(await call("/token"))).request("/v1/webhooks/`+id+`/attempts"))`, "no_such_webhook")
	acme.click("Create an order")
	acme.shows("customers.acme.orders #2")
	globex.click("Create an order")
	first := nextDelivery(secret)
	if !strings.Contains(first, `"customer":"globex"`) {
		t.Fatalf("got the delivery %s, want an order of globex", first)
	}
	if got := nextDelivery(secret); got != first {
		t.Fatalf("retry: got %s, want %s", got, first)
	}
	globex.shows("500 " + appMarkup)
	globex.shows("200 Resend")
	for i, action := range []string{"Replay 24 hours", "Resend"} {
		globex.click(action)
		if got := nextDelivery(secret); got != first {
			t.Fatalf("%s: got %s, want %s", action, got, first)
		}
		globex.until(fmt.Sprint(`all("td .good").length === `, i+2))
	}
	globex.click("Delete")
	globex.until(`!$("webhooks").firstChild`)
	acme.reload("customers.acme.orders #2")
	acme.fill("event", acme.eval(`texts("#webhooks td small").at(-1)`))
	acme.until(`all("#webhooks td small").length > 0 && texts("#webhooks td small").every((id) => id === $("event").value)`)
}

// customerEndpoint receives webhooks, and fails the first.
// next waits for one, verifies its signature, and returns its id and body.
func customerEndpoint(t *testing.T) (url string, next func(secret string) string) {
	type request struct {
		header http.Header
		body   []byte
	}
	var failure sync.Once
	requests := make(chan request, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("WebHook-Allowed-Origin", "*")
		if body, _ := io.ReadAll(r.Body); r.Header.Get("Pushd-Topic") != "" {
			requests <- request{r.Header, body}
			failure.Do(func() { w.WriteHeader(http.StatusInternalServerError) })
		}
		_, _ = io.WriteString(w, appMarkup)
	}))
	t.Cleanup(server.Close)
	return server.URL + "/orders", func(secret string) string {
		t.Helper()
		var got request
		select {
		case got = <-requests:
		case <-time.After(harness.SlowWithin):
			t.Fatal("got no delivery, want one")
		}
		if err := client.VerifyWebhook(secret, got.header, got.body, time.Now()); err != nil {
			t.Fatal(err)
		}
		return got.header.Get("Webhook-Id") + " " + string(got.body)
	}
}
