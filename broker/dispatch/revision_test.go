package dispatch

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestAPatchHoldsAtEveryLeaderOnceItIsAnswered(t *testing.T) {
	testCluster(t, 4, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}, Types: []string{"none"}})
		c.start(trusting).leads.Store(false) // requests come to a node that leads nothing
		time.Sleep(time.Second)
		want := []string{}
		for i, topic := range []string{"b", "c", "d", "e", "f", "g", "h", "i"} {
			if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{Topics: &[]string{topic}, Types: &[]string{}}); err != nil {
				t.Fatal(err)
			}
			c.publish(topic, topic)
			want = append(want, topic)
			time.Sleep(time.Duration(1+7*i) * time.Millisecond)
		}
		time.Sleep(time.Second)
		wantStrings(t, "sent", c.network.bodies("a.example"), want)
	})
}

func TestTheNextLeaderSendsNothingThatWasPassedOverBeforeAPatch(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishMany("b", 50)
		time.Sleep(time.Second)
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{Topics: &[]string{"a", "b"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.crashLeader()
		time.Sleep(time.Second)
		c.publish("b", "new")
		time.Sleep(time.Second)
		wantStrings(t, "sent", c.network.bodies("a.example"), []string{"new"})
	})
}

func TestALeaderThatReturnsWithAnOldCatalogUsesTheNewestOne(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		old := c.catalog.Current()
		if _, err := c.Patch(ctx, w.ID, protocol.WebhookPatch{Topics: &[]string{"a", "b"}}); err != nil {
			t.Fatal(err)
		}
		last := c.nodes[0]
		last.leads.Store(false)
		last.d.Close()
		c.publish("b", "new")
		c.startWith(trusting, old)
		time.Sleep(time.Second)
		wantStrings(t, "sent", c.network.bodies("a.example"), []string{"new"})
	})
}

func TestNewTopicsCountThoughTheKeyComesAtTheSameTime(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.keyless.Store(true)
		time.Sleep(time.Second)
		next := *c.catalog.Current().Webhook(w.ID)
		next.Revision++
		next.Spec.Topics = []string{"b"}
		if err := c.nodes[0].Change(ctx, catalog.PutWebhook{Webhook: &next}); err != nil {
			t.Fatal(err)
		}
		c.keyless.Store(false)
		time.Sleep(time.Second)
		c.publish("b", "x")
		time.Sleep(time.Second)
		wantStrings(t, "sent", c.network.bodies("a.example"), []string{"x"})
	})
}

func TestAChangeOutlastsAnElectionOfTheCatalog(t *testing.T) {
	o, elected := trusting, time.Time{}
	o.RequireCurrent = func(ctx context.Context, what string) error {
		time.Sleep(min(time.Until(elected), 2*time.Second)) // as long as a node waits for a leader
		return broker.RequireCurrent(ctx, !time.Now().Before(elected), what)
	}
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		for outage, want := range map[time.Duration]protocol.Code{4500 * time.Millisecond: "", time.Minute: protocol.NoLeader} {
			elected = time.Now().Add(outage)
			if _, err := c.Pause(ctx, w.ID); protocol.CodeOf(err) != want {
				t.Errorf("without a leader for %v: got %v, want the code %q", outage, err, want)
			}
		}
	})
}

// A client repeats a request that was refused, and a repeated replay delivers everything once more.
func TestAStoredChangeIsNotRefusedAfterwards(t *testing.T) {
	o, lost := trusting, func() bool { return false }
	o.RequireCurrent = func(ctx context.Context, what string) error { return broker.RequireCurrent(ctx, !lost(), what) }
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		id := c.create(protocol.WebhookSpec{}).ID
		loseLeaderAfter := func(changes uint64) {
			last := c.catalog.Current().Webhook(id).Revision + changes
			lost = func() bool { return c.catalog.Current().Webhook(id).Revision >= last }
		}
		loseLeaderAfter(2)
		if _, err := c.Replay(ctx, id, "earliest"); err != nil {
			t.Errorf("replay: %v", err)
		}
		loseLeaderAfter(1)
		if w, err := c.Patch(ctx, id, protocol.WebhookPatch{Description: new("new")}); err != nil || w.Description != "new" {
			t.Errorf("patch: got %+v, %v", w, err)
		}
		loseLeaderAfter(1)
		c.broker.ClosePartition(0)
		if w, err := c.Pause(ctx, id); err != nil || w.State != protocol.WebhookPaused || !strings.Contains(w.StateReason, "lag is unknown") {
			t.Errorf("pause without a partition's leader: got %+v, %v, want it paused with an unknown lag", w, err)
		}
	})
}

func TestAStoredReplayOfAConsumerIsNotRefusedAfterwards(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		before := w.catalog.Current().Consumer("jobs").Revision
		n := w.start(Options{Self: "other", Call: w.call, RequireCurrent: func(ctx context.Context, what string) error {
			return broker.RequireCurrent(ctx, w.catalog.Current().Consumer("jobs").Revision < before+2, what)
		}})
		n.leads.Store(false)
		if got, err := n.d.Consumers().Replay(ctx, "jobs", "earliest"); err != nil || got.Name != "jobs" {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
