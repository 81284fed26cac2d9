package dispatch

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestEveryActionChecksItsCaller(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		spec := protocol.WebhookSpec{URL: "https://a.example/", Topics: []string{"t"}, Owner: "ann"}
		c.publish("t", "x")
		id, r, denied := c.create(spec).ID, c.Dispatcher, errors.New("denied")
		actions := func(ctx context.Context) map[string]error {
			last := func(_ any, err error) error { return err }
			return map[string]error{
				"Patch": last(c.Patch(ctx, id, protocol.WebhookPatch{})), "Pause": last(c.Pause(ctx, id)), "Resume": last(c.Resume(ctx, id)),
				"Test": last(c.Test(ctx, id)), "Resend": last(c.Resend(ctx, id, protocol.WebhookResend{Topic: "t", Offset: 1})),
				"Replay": last(c.Replay(ctx, id, "earliest")), "RotateSecret": last(c.RotateSecret(ctx, id, "")), "Delete": c.Delete(ctx, id),
			}
		}
		for name, err := range actions(r.Guard(t.Context(), "bob", nil)) {
			if protocol.CodeOf(err) != protocol.NoSuchWebhook {
				t.Errorf("%s by another owner: got %v, want no_such_webhook", name, err)
			}
		}
		ctx := r.Guard(t.Context(), "ann", func(*protocol.WebhookSpec) error { return denied })
		results := actions(ctx)
		_, results["Create"] = c.Create(ctx, spec)
		_, results["Import"] = r.Import(ctx, protocol.WebhookBackup{ID: "wh_1", Spec: spec})
		for name, err := range results {
			if !errors.Is(err, denied) {
				t.Errorf("%s: got %v, want the check's error", name, err)
			}
		}

		transferring := r.Guard(t.Context(), "ann", func(*protocol.WebhookSpec) error {
			_, err := c.Patch(t.Context(), id, protocol.WebhookPatch{Owner: new("bob")})
			return err
		})
		if _, err := c.Pause(transferring, id); protocol.CodeOf(err) != protocol.NoSuchWebhook || c.get(id).State != protocol.WebhookActive {
			t.Errorf("transferred after the check: got %v and state %s, want no_such_webhook and no change", err, c.get(id).State)
		}
	})
}

func TestTypesMustMatchAnEventOfTheFormat(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true, Formats: map[string]Format{"few": {Types: []string{"member_added", "cache_miss"}}}}, func(t *testing.T, c *cluster) {
		for types, valid := range map[string]bool{"member_added": true, "*": true, "member-added": false, "cache_miss,presence": false, "member.*": false} {
			spec := protocol.WebhookSpec{Topics: []string{"t"}, Types: strings.Split(types, ",")}
			_, patched := c.Patch(t.Context(), c.create(spec).ID, protocol.WebhookPatch{Format: new("few")})
			spec.URL, spec.Format = "https://a.example/", "few"
			_, created := c.Create(t.Context(), spec)
			for _, err := range []error{created, patched} {
				if (err == nil) != valid || !valid && !strings.Contains(err.Error(), "member_added, cache_miss") {
					t.Errorf("types %s: got %v, want valid = %v", types, err, valid)
				}
			}
			if _, err := c.Dispatcher.Import(t.Context(), protocol.WebhookBackup{ID: newID(), Spec: spec}); err != nil {
				t.Errorf("a backup with the types %s: %v", types, err)
			}
		}
	})
}
