//go:build ci

package clients

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// usesUsage publishes for two tenants, and descends from their prefix to a topic.
func (u *consoleUser) usesUsage() {
	u.t.Helper()
	prefix := u.node.Name + "-tenants."
	publish := func(topic, data string) { u.asks(http.MethodPost, "/v1/topics/"+prefix+topic+"/events", data) }
	publish("hooli.video", strings.Repeat("x", 100_000))
	publish("umbrella.orders.1", "1")
	publish("umbrella.orders.2", "1")
	u.visits("topics")
	u.presses("Usage by prefix", "per replica")
	u.fills("Prefix", prefix)
	u.presses("Search", "3 topics with 3 events")
	u.shows("tbody a", prefix+"hooli.**")
	u.fills("Sort by", "topics")
	u.shows("tbody a", prefix+"umbrella.**")
	publish("umbrella.orders.3", "1")
	u.presses("Refresh", prefix+"umbrella.** 3 3")
	u.presses(prefix+"umbrella.**", prefix+"umbrella.orders.** 3 3")
	u.presses("List topics", prefix+"umbrella.orders.3 1")
	u.visits("topics?view=usage&limit=1&prefix="+prefix+"umbrella.orders.", "Showing the top 1 of 3 rows.")
	u.presses(prefix+"umbrella.orders.1", "Retention 24h")
}

func TestTheConsoleShowsUsageByPrefix(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	u.visits("topics?view=usage", "No topics.")
	u.usesUsage()
	node.Store("n1-tenants."+strings.Repeat("long", 30)+".a", "1")
	u.visits("topics?view=usage&prefix=n1-tenants.", "5 topics with 5 events")
	u.photographs("usage")
	for _, width := range []int{390, 1280} {
		u.resizes(width)
		u.wantFit()
	}
	u.visits("topics?view=usage&sort=nonsense&prefix="+url.QueryEscape(markup), "No topic has this prefix.")
	if got := u.run(`String(document.querySelectorAll("img").length)`); got != "0" {
		t.Errorf("got %s images, want the prefix as text", got)
	}
}
