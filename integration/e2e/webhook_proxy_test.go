package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestWebhooksUseTheConfiguredProxyAndOrigin(t *testing.T) {
	t.Parallel()
	proxy, endpoint := harness.NewReceiver(t, nil), harness.NewReceiver(t, nil) // the proxy responds without forwarding
	p := harness.StartNode(t, "n1", "--webhook-allow-private", "--webhook-allow-http", "--webhook-proxy", proxy.Server.URL, "--webhook-origin", "events.example.com")
	spec := fmt.Sprintf("\ufeff"+`{"url":%q,"topics":["a"],"types":["*"],"headers":[],"verify":false}`, endpoint.Server.URL)
	var hooks [2]protocol.Webhook
	for i := range hooks {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, p.URL("/v1/webhooks"), strings.NewReader(spec))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Idempotency-Key", "k")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		err = json.NewDecoder(resp.Body).Decode(&hooks[i])
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusCreated || hooks[i].ID != hooks[0].ID {
			t.Fatalf("registration %d: got %s, %+v, %v, want 201 with the id %s", i, resp.Status, hooks[i], err, hooks[0].ID)
		}
	}
	p.Store("a", "x")
	got := proxy.Wait("the event", harness.AtLeast(1))[0]
	if origin := got.Header.Get("WebHook-Request-Origin"); got.Body != "x" || origin != "events.example.com" {
		t.Errorf("the proxy got %q from %q, want x from events.example.com", got.Body, origin)
	}
	if n := len(endpoint.Deliveries()); n != 0 {
		t.Errorf("%d requests bypassed the proxy", n)
	}
}
