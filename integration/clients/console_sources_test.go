//go:build ci

package clients

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// usesSources expects a node without sources. It shows some by replacing the node's response.
func (u *consoleUser) usesSources() {
	u.t.Helper()
	u.presses("Sources", "No sources.")
	titles := u.run(`Promise.all([import("./page.js"), import("./sources.js")]).then(([{ client }, { sourceFindings }]) => {
	const rejection = (source, topic) => ({ source, topic, time: new Date().toISOString(), node: "n1", code: "bad_signature", detail: "forged", count: 2 });
	const request = client.request, sources = [{ name: "shop", scheme: "github", topic: "shop.in", secrets: 1, keep_headers: [], rejected: 2, last_rejection: rejection("shop") }];
	client.request = function (path, ...rest) { return path === "/v1/sources" ? Promise.resolve(Response.json({ sources })) : request.call(this, path, ...rest); };
	addEventListener("hashchange", () => { client.request = request; }, { once: true });
	return sourceFindings([rejection(), rejection("x"), rejection("y"), rejection("z"), rejection("shop", "in"), rejection("shop", "in")]).map((f) => f.title).join();
})`)
	if want := "Source shop refused 4 deliveries,Source x refused 2 deliveries,Source y refused 2 deliveries,1 more source refused deliveries"; titles != want {
		u.t.Errorf("got the warnings %q, want %q", titles, want)
	}
	u.sees("shop github shop.in", "forged")
	u.presses("shop.in", "live 0 events")
}

func TestTheConsoleShowsSourcesAndTheirRejections(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "sources.yaml")
	harness.WriteFile(t, file, "- &all {name: shop, scheme: github, topic: shop.in, secrets: ["+harness.SourceSecret+"]}\n- {<<: *all, name: bank, topic: bank.in}\n")
	b, node := browser.Start(t), harness.StartNode(t, "n1", "--sources-file", file)
	for _, path := range []string{"shop", "bank/", "shop", "shpo"} {
		node.Ask(http.MethodPost, "/v1/sources/"+path, "{}")
	}
	u := openConsole(t, b, node, node)
	u.sees("Source shop refused 2 deliveries", "Source bank refused 1 delivery", "Source shpo refused 1 delivery")
	u.presses("Source bank refused 1 delivery", "bank.in bank bad_signature")
	u.presses("Sources", "bank github bank.in 1 1 bad_signature", "shop github shop.in 1 2 bad_signature")
	if offered := u.run(`String(document.querySelector('#nav a[href="#/pusher"]').checkVisibility())`); offered != "false" {
		t.Error("the menu offers Pusher apps, although there are none")
	}
}
