package dispatch

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
)

func TestAPassedVerificationLeavesNoError(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", always(400))
		w := c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		if got := c.get(w.ID).LastError; !strings.Contains(got, "400") {
			t.Errorf("after a refused challenge: got the last error %q, want the 400", got)
		}
		c.network.serve("a.example", echoing)
		time.Sleep(time.Minute)
		if got := c.get(w.ID); got.State != protocol.WebhookActive || got.LastError != "" {
			t.Errorf("got %s with the last error %q, want active without one", got.State, got.LastError)
		}
	})
}

func TestANewURLDoesNotInheritTheLastError(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", always(500))
		w := c.create(protocol.WebhookSpec{})
		c.publishSlowly("a", 1)
		if got, err := c.Patch(t.Context(), w.ID, protocol.WebhookPatch{URL: new("https://b.example/")}); err != nil || got.LastError != "" {
			t.Errorf("got the last error %q, %v, want none", got.LastError, err)
		}
	})
}

func TestOnlyAnAdminIsToldWhatAnAdminCanDo(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		owner := c.Dispatcher.Guard(t.Context(), "ann", nil)
		want := func(remedy string, ask func(context.Context) (protocol.Webhook, error)) {
			t.Helper()
			for ctx, want := range map[context.Context]bool{t.Context(): true, owner: false} {
				w, err := ask(ctx)
				got := w.StateReason
				if err != nil {
					got = err.Error()
				}
				if got == "" || strings.Contains(got, remedy) != want {
					t.Errorf("as an admin: %v: got %q, want %q only for an admin", want, got, remedy)
				}
			}
		}
		create := func(url string) func(context.Context) (protocol.Webhook, error) {
			return func(ctx context.Context) (protocol.Webhook, error) {
				return c.Create(ctx, protocol.WebhookSpec{URL: url, Topics: []string{"a"}, Owner: "ann"})
			}
		}
		c.network.serve("a.example", always(204))
		w := c.create(protocol.WebhookSpec{Owner: "ann"})
		get := func(ctx context.Context) (protocol.Webhook, error) { return c.Get(ctx, w.ID) }
		edit := func(change func(*catalog.Webhook)) {
			if err := c.changeWebhook(t.Context(), w.ID, func(w *catalog.Webhook) error { change(w); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		want("--no-verify", get)
		want("--no-verify", create("https://b.example/"))
		edit(func(w *catalog.Webhook) { // as releases up to 0.8 stored it
			w.Disabled = "the endpoint was not verified within a day (" + registration.WaiverHint + "): 400"
		})
		want("--no-verify", get)
		edit(func(w *catalog.Webhook) { w.Disabled, w.Verified = "", true })
		c.keyless.Store(true)
		want("webhook.key", get)
	})
}

func TestASuccessfulTestSaysIfEventsStillWait(t *testing.T) {
	testCluster(t, 1, Options{}, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		want := func(part string) {
			t.Helper()
			c.network.serve("a.example", always(204))
			result, err := c.Test(t.Context(), w.ID)
			got, _ := json.Marshal(result)
			if err != nil || !result.Delivered || !strings.Contains(string(got), part) || strings.Contains(string(got), "warning") != (part != "") {
				t.Errorf("got %s, %v, want a success with the warning %q", got, err, part)
			}
		}
		want("verifying")
		c.network.serve("a.example", echoing)
		c.resume(w.ID)
		time.Sleep(delivery.MaxVerifyDelay)
		want("")
		c.network.serve("a.example", retryAfter(429, "600"))
		c.publishSlowly("a", 1)
		want("resume")
		if _, err := c.Pause(t.Context(), w.ID); err != nil {
			t.Fatal(err)
		}
		want("paused")
	})
}

func TestASuccessfulTestSaysThatOneEventWaitsBesideDeliveredOnes(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", always(500))
		w := c.create(protocol.WebhookSpec{})
		c.publishSlowly("a", 1)
		synctest.Wait() // a retry that is due at this instant must still fail
		c.network.serve("a.example", always(204))
		c.publish("b", "1")
		synctest.Wait()
		if got, err := c.Test(t.Context(), w.ID); err != nil || !strings.Contains(got.Warning, "retry") {
			t.Errorf("got %+v, %v, want a warning", got, err)
		}
	})
}

func TestAWebhookWithoutWaitingEventsDoesNotClaimToRetry(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", always(500))
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}, MaxAttempts: 1})
		c.publishSlowly("a", 1)
		if got := c.get(w.ID).StateReason; !strings.HasSuffix(got, "no event awaits a retry") {
			t.Errorf("got %q, want failures without a retry", got)
		}
		c.network.serve("a.example", always(204))
		if got, err := c.Test(t.Context(), w.ID); err != nil || got.Warning != "" {
			t.Errorf("got %+v, %v, want no warning", got, err)
		}
	})
}
