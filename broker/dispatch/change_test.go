package dispatch

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAReplayOfAnOrderedWebhookSkipsNothing(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Ordering: orderingOrdered})
		c.network.serve("a.example", down)
		for i := range 5 {
			c.publish("a", fmt.Sprint(i))
			c.publish("b", fmt.Sprint(i))
		}
		time.Sleep(time.Minute)
		c.network.serve("a.example", nil)
		before := len(c.network.bodies("a.example"))
		if _, err := c.Replay(ctx, w.ID, "-2"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		got := map[string][]string{}
		for _, r := range c.network.requests("a.example")[before:] {
			got[r.topic] = append(got[r.topic], r.body)
		}
		wantStrings(t, "sent of a", got["a"], numbers(0, 4))
		wantStrings(t, "sent of b", got["b"], numbers(0, 4))
	})
}

func TestANewSecretIsToldThoughProgressCanNotBeAsked(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		c.broker.ClosePartition(0)
		if v, err := c.RotateSecret(ctx, w.ID, ""); err != nil || v.Secret == "" {
			t.Errorf("got secret %q, %v", v.Secret, err)
		}
	})
}

func TestANewHostHasADayToAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, later := shiftedClock(Options{})
		c := newCluster(t, 1, o)
		defer c.close()
		agree := func(request) (int, http.Header, error) {
			return 200, http.Header{"Webhook-Allowed-Origin": {"*"}}, nil
		}
		c.network.serve("a.example", agree)
		w := c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		later.Store(int64(5 * verifyFor))
		c.network.serve("b.example", down)
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://b.example/")}); err != nil {
			t.Fatal(err)
		}
		c.publish("a", "x")
		time.Sleep(time.Minute)
		c.network.serve("b.example", agree)
		time.Sleep(time.Hour)
		if got := c.get(w.ID); got.State != protocol.WebhookActive || got.Lag.Events != 0 {
			t.Errorf("got %s (%s) with %d events that wait, want active and 0", got.State, got.StateReason, got.Lag.Events)
		}
	})
}

func TestNoEventsOfARemovedTopicAreSent(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			w := c.create(protocol.WebhookSpec{Topics: []string{"a", "b"}, Ordering: ordering})
			c.network.serve("a.example", down)
			c.publish("a", "before")
			time.Sleep(time.Minute)
			if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{Topics: &[]string{"b"}}); err != nil {
				t.Fatal(err)
			}
			tried := len(c.network.requests("a.example"))
			c.network.serve("a.example", nil)
			c.publish("a", "after")
			c.publish("b", "b")
			time.Sleep(time.Hour)
			wantStrings(t, ordering, c.network.bodies("a.example")[tried:], []string{"b"})
			c.wantLag(w.ID, 0)
		})
	}
}

func TestANewURLIsNotDisabledForTheOldOne(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		c.network.serve("a.example", always(http.StatusGone))
		c.nodes[0].first = func() {
			if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{URL: new("https://b.example/")}); err != nil {
				t.Error(err)
			}
		}
		c.publish("a", "x")
		time.Sleep(time.Minute)
		wantStrings(t, "at the new URL", c.network.bodies("b.example"), []string{"x"})
	})
}
