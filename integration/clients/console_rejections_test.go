//go:build ci

package clients

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func (u *consoleUser) usesRejections() {
	u.t.Helper()
	u.node.Ask(http.MethodPost, "/v1/topics/$refused/events", "x")
	u.visits("rejections", "publish HTTP", "$refused")
	u.fills("Filter", "no such text")
	u.sees("No matching rejections.")
	u.usesSources()
}

// runsSignInCommand runs the command of the sign-in dialog with a key file, and returns the token.
func (u *consoleUser) runsSignInCommand(keyFile string) string {
	u.t.Helper()
	u.sees("pushctl token")
	command := strings.NewReplacer("'", "", "auth.key", keyFile).Replace(u.run(`document.querySelector("dialog pre").textContent`))
	return harness.MustRun(u.t, strings.Fields(command)[1:]...)
}

func TestTheConsoleShowsRejectionsAndTopicsWithoutEventsOfAllNodes(t *testing.T) {
	t.Parallel()
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	b, nodes := browser.Start(t), harness.NewNodes(t, 2, harness.OpenFlags...)
	guarded, open := nodes[1], nodes[0]
	guarded.Args = append(guarded.Args, "--auth-hs256-key-file", secrets)
	open.Serve()
	guarded.Serve()
	u := openConsole(t, b, guarded, open)
	u.resizes(390)
	u.fills("Token", u.runsSignInCommand(secrets))
	u.presses("Sign in", "Sign out")

	u.visits("rejections", "Connects, subscribes, publishes, pulls and inbound webhooks")
	reader, _ := client.New(client.Options{Servers: []string{guarded.URL("")}, Token: harness.MustRun(t, "token", "--key-file", secrets, "--sub", markup, "--cap", "hello=sub")})
	defer reader.Close()
	for range 2 {
		if _, err := reader.History(t.Context(), []string{"orders.eu"}, "latest", 1); protocol.CodeOf(err) != protocol.Forbidden {
			t.Fatalf("got %v, want %s", err, protocol.Forbidden)
		}
	}
	open.Ask(http.MethodPost, "/v1/topics/"+url.PathEscape(strings.Repeat("x", 150)+markup)+"/events", "x")
	u.sees("bad_topic", markup+" sub forbidden", `needs an entry such as {"orders.eu":["sub"]} 2 `+guarded.Name)
	u.wantFit()
	u.fills("Filter", "ORDERS.")
	u.shows("tbody tr:only-child .badge.warn", "sub")

	open.EventSource("/v1/events?topic=room.a&presence=1&member=ann")
	open.EventSource("/v1/events?topic=room.c&topic=room.*")
	u.asks(http.MethodPost, "/v1/topics/room.b/events", "x")
	u.visits("topics", "room.a has members 0 0 bytes 1", "room.b 1", "room.c 0 0 bytes 1")
	u.wantFit()
	u.visits("presence", "room.a 1")
	u.presses("room.a", "1 member in room.a")
	if _, got := open.Ask(http.MethodGet, "/v1/topics?prefix=room.", ""); strings.Count(got, `"topic":`) != 1 {
		t.Errorf("without active=1: got %s, want only the stored topic", got)
	}
}

// expandsAnErrorPage has an endpoint return HTML, which takes one line until its attempt is opened.
func (u *consoleUser) expandsAnErrorPage() {
	u.t.Helper()
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<!doctype html>\n<html>\n"+strings.Repeat("<p>"+markup+"</p>\n", 20), http.StatusInternalServerError)
	}))
	u.t.Cleanup(endpoint.Close)
	u.asks(http.MethodPost, "/v1/webhooks", `{"url":"`+endpoint.URL+`","topics":["pages"],"max_attempts":1,"verify":false}`)
	u.asks(http.MethodPost, "/v1/topics/pages/events", "x")
	u.visits("webhooks", endpoint.URL)
	u.presses(endpoint.URL, "<!doctype html> <html> <p>"+markup)
	for _, width := range []int{390, 1280} {
		u.resizes(width)
		u.wantFit()
		if got := u.run(`String(document.querySelector(".response").offsetHeight < 30)`); got != "true" {
			u.t.Errorf("at %d px, the response takes more than one line", width)
		}
	}
	u.presses("Details…", "Start of the response", "Next try none")
	if got := u.run(`[document.querySelectorAll("dialog pre").length, document.querySelectorAll("img").length].join()`); got != "1,0" {
		u.t.Errorf("got %s open responses and images, want 1,0", got)
	}
	u.presses("Close")
	u.presses("Details…")
	u.presses("Resend", "The endpoint returned 500")
	u.picks("Delete…")
	u.presses("Delete webhook", "No webhooks.")
}
