//go:build ci

package clients

import (
	"net/url"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func (u *consoleUser) usesRevocations() {
	u.t.Helper()
	const user = "idp|a+b&c/.. " + markup
	u.visits("revocations", "No revocations.")
	u.cancels("Revoke…")
	u.presses("Revoke…")
	u.fills("Type", "sub")
	u.fills("ID", " ")
	u.presses("Revoke", "must not be empty")
	u.fills("ID", user)
	u.fills("Revocation expires", "24")
	u.presses("Revoke", "Revoked user "+user)
	u.finds("/v1/revocations?sub="+url.QueryEscape(user), `"until":`)
	u.presses("Revoke…")
	u.fills("Type", "jti")
	u.fills("ID", "8f3a")
	u.presses("Revoke", "8f3a token", "never")

	u.visits("revocations?limit=1", "Next page")
	first := u.run(`document.querySelector("td").textContent`)
	u.presses("Next page")
	u.shows("tbody tr:only-child td", map[string]string{user: "8f3a", "8f3a": user}[first])
	u.presses("First page", "Next page")
	u.visits("revocations", user+" user", "8f3a token")
	u.fills("Type", "jti")
	u.fills("Exact ID", "8f3a")
	u.presses("Search")
	u.shows("tbody tr:only-child td", "8f3a")
	u.cancels("Remove the revocation of token 8f3a", "become valid again")
	u.presses("Remove the revocation of token 8f3a")
	u.presses("Remove revocation", "No revocation has this ID.")
	u.visits("revocations")
	u.presses("Remove the revocation of user " + user)
	u.presses("Remove revocation", "No revocations.")
	u.finds("/v1/revocations", `"revocations":[]`)
}

func (u *consoleUser) usesPusherApps() {
	u.t.Helper()
	u.visits("pusher", "shop enabled", "Key shop-key", "Connections 0")
	u.presses("pusher.shop.**", "live 0 events")
}

// usesWebhookFilters expects one webhook of acme for orders.**, and one without an owner for parcels.
func (u *consoleUser) usesWebhookFilters(owned, other string) {
	u.t.Helper()
	u.visits("webhooks", "acme standard", other)
	u.fills("Owner", "acme")
	u.presses("Search")
	u.shows("tbody tr:only-child a", owned)
	u.fills("Receives topic", "parcels")
	u.presses("Search", "No matching webhooks.")
	u.fills("Owner", "")
	u.presses("Search")
	u.shows("tbody tr:only-child a", other)
}

func TestTheConsoleShowsPermissionsSendersAndEndedTopics(t *testing.T) {
	t.Parallel()
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	b, node := browser.Start(t), harness.StartNode(t, "n1", "--auth-hs256-key-file", secrets)
	token := func(args ...string) string {
		return harness.MustRun(t, append([]string{"token", "--key-file", secrets}, args...)...)
	}
	u := openConsole(t, b, node, node)
	u.presses("Cancel", "Sign in to continue.")
	u.signsIn(token("--sub", markup, "--cap", "**=*", "--cap", "$**=admin"))
	u.visits("tokens")
	u.presses("Inspect", "end hello yes", "manage all webhooks yes", "manage revocations yes")
	u.fills("Token", token("--sub", "acme", "--cap", "hello=pub", "--cap", "jobs.*=end", "--cap", "$webhooks=own", "--rate", "0.25", "--jti", "t1"))
	u.presses("Inspect", "Token ID t1", "Rate limit 0.25 events/s", "jobs.* end topics", "end hello no", "manage own webhooks yes", "manage all webhooks no")
	u.visits("webhooks", "No webhooks.")
	u.visits("pusher", "No Pusher apps.")

	u.visits("topics/hello", "No stored events", "live 0 events")
	u.presses("New event")
	u.presses("Publish", "from "+markup)
	u.presses("1 ", "Sender "+markup, "paused")
	u.run(`import("./page.js").then(({ client }) => client.end("hello")).then(() => "")`)
	u.sees("paused 1 event, 1 new")
	u.presses("Resume", "ended 2 events", protocol.EndType, "Publishes are rejected.")
	u.visits("topics", "hello ended")
	u.visits("tokens")
	u.presses("Inspect", "publish to hello yes", "end hello yes")
}
