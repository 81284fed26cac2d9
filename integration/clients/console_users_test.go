//go:build ci

package clients

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// connects opens a WebSocket on a node without authentication, until the test ends.
func (u *consoleUser) connects(member, query string) {
	u.t.Helper()
	conn, _, _, err := ws.Dialer{Protocols: []string{"pushd.v1.json"}}.Dial(u.t.Context(), "ws://"+u.other.Client+"/v1/events?member="+url.QueryEscape(member)+query)
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { _ = conn.Close() })
}

func (u *consoleUser) usesUsers() {
	u.t.Helper()
	u.connects("rider", "&topic=rides.1&type=assigned")
	u.visits("users", "Address", "may be missing")
	u.fills("Order", "last_seen")
	u.presses("Search", "rider")
	u.presses("rider", "Open connections 1", "rides.1?type=assigned")
	u.presses("Disconnect rider…", "Disconnect rider?")
	u.presses("Disconnect", "Open connections 0", "disconnected WebSocket")
	u.presses("Revoke tokens…", "Every node rejects these tokens")
	u.fills("Type", "sub")
	u.fills("Revocation expires", "24")
	u.fills("ID", " ")
	u.presses("Revoke", "must not be empty")
	u.presses("Cancel")
	u.visits("users")
	u.fills("Exact name", "nobody")
	u.presses("Search", "No node has seen this user.")
}

func TestTheConsoleSaysWhatHappenedToAUser(t *testing.T) {
	t.Parallel()
	key := t.TempDir() + "/auth.key"
	harness.MustRun(t, "keygen", key)
	b, nodes := browser.Start(t), harness.NewNodes(t, 2, "--auth-hs256-key-file", key)
	admin := harness.MustRun(t, "token", "--key-file", key, "--sub", "operator", "--cap", "**=*", "--cap", "$**=*")
	for _, p := range nodes {
		p.Token = admin
		p.Serve()
	}
	rider := []string{"Authorization", "Bearer " + harness.MustRun(t, "token", "--key-file", key, "--sub", markup, "--cap", "rides.*=sub")}
	for _, p := range nodes {
		p.EventSource("/v1/events?topic=rides.1&type=assigned", rider...)
	}
	nodes[1].Store("rides.1", "a driver", "Pushd-Event-Type", "assigned")
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, nodes[1].URL("/v1/events?topic=fares"), nil)
	request.Header.Set(rider[0], rider[1])
	refused, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = refused.Body.Close()

	u := openConsole(t, b, nodes[0], nodes[1])
	u.signsIn(admin)
	u.visits("users?sort=sent", markup+" User 3 0 2 2")
	u.photographs("users")
	u.presses(markup, "Open connections 2", "Events sent 2", "rides.1?type=assigned", "fares", "forbidden")
	u.photographs("user")
	if got := u.run(`[...document.querySelectorAll("table")][0].rows[0].cells[1].textContent`); got != "Transport" {
		t.Errorf("got the column %q after Address, want Transport: a user's name pushes Disconnect out of the card", got)
	}
	for _, width := range []int{390, 1280} {
		u.resizes(width)
		u.wantFit()
	}
	u.presses("Revoke tokens…", "Every node rejects these tokens")
	u.presses("Revoke", "Open connections 0", "token_expired SSE")
	if got := u.run(`String(document.querySelectorAll("img").length)`); got != "0" {
		t.Errorf("got %s images, want the name as text", got)
	}
}
