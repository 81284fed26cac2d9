package dispatch

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestOwnersHaveALimit(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		spec := protocol.WebhookSpec{URL: "https://a.example/", Topics: []string{"t"}, Owner: "ann"}
		unowned := c.create(protocol.WebhookSpec{})
		wantRefusal := func(text string) {
			_, created := c.Create(t.Context(), spec)
			_, patched := c.Patch(t.Context(), unowned.ID, protocol.WebhookPatch{Owner: &spec.Owner})
			_, imported := c.Dispatcher.Import(t.Context(), protocol.WebhookBackup{ID: "wh_1", Spec: spec})
			for what, err := range map[string]error{"Create": created, "Patch": patched, "Import": imported} {
				if err == nil || !strings.Contains(err.Error(), text) {
					t.Errorf("%s: got %v, want %q", what, err, text)
				}
			}
		}
		var last protocol.Webhook
		for range 100 {
			last = c.create(spec)
		}
		wantRefusal("limit of 100")
		if _, err := c.Pause(t.Context(), last.ID); err != nil {
			t.Errorf("a change at the limit: %v", err)
		}
		c.create(protocol.WebhookSpec{Owner: "bob"})
		if consumers, owned := len(replicaOf(c.broker.Partition(0)).Consumers()), c.Stats().Owned; consumers != 102 || owned != 101 {
			t.Errorf("got %d consumers and %d owned webhooks, want 102 and 101", consumers, owned)
		}
	})
}
