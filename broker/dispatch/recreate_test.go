package dispatch

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// loseConsumer leaves partition 0 as a recovery does whose survivor never had the webhook's consumer.
func (c *cluster) loseConsumer(id string) {
	c.t.Helper()
	last := c.nodes[len(c.nodes)-1]
	last.leads.Store(false)
	last.d.Close()
	if _, err := c.broker.Consumer(ctx, broker.ConsumerQuery{ID: id, Delete: true}); err != nil {
		c.t.Fatal(err)
	}
}

func TestALostConsumerIsRecreatedAfterAGap(t *testing.T) {
	for _, topic := range []string{"t.*", "t.a"} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.publish("t.a", "before the registration")
			time.Sleep(time.Second)
			w := c.create(protocol.WebhookSpec{Topics: []string{topic}, Ordering: orderingOrdered})
			c.loseConsumer(w.ID)
			c.publish("t.a", "before the takeover")
			c.start(trusting)
			time.Sleep(time.Second)
			if got, err := c.Get(t.Context(), w.ID); err != nil || !strings.Contains(got.LastError, "may be missing") {
				t.Errorf("%s: got the last error %q, %v, want a loss of unknown size", topic, got.LastError, err)
			}
			c.publish("t.a", "later")
			time.Sleep(time.Second)
			c.crashLeader()
			time.Sleep(time.Second)

			if got, want := c.network.bodies("a.example"), []string{"before the takeover", "later"}; !slices.Equal(got, want) {
				t.Fatalf("%s: got %q, want %q", topic, got, want)
			}
			for i, want := range []string{"0-0; reason=epoch_changed", ""} {
				if got := c.network.requests("a.example")[i].header.Get("Pushd-Gap"); got != want {
					t.Errorf("%s: request %d: got Pushd-Gap %q, want %q", topic, i+1, got, want)
				}
			}
			if got := c.read(stateTopic); len(got) != 1 || !strings.Contains(string(got[0].Data), "epoch_changed") {
				t.Errorf("%s: got %d events on %s, want one gap", topic, len(got), stateTopic)
			}
		})
	}
}

func TestAStaleCatalogDoesNotRecreateTheConsumerOfADeletedWebhook(t *testing.T) {
	var stale atomic.Pointer[node]
	o := trusting
	o.CatchUp = func(ctx context.Context) error {
		if n := stale.Load(); n != nil {
			return n.Barrier(ctx, 0)
		}
		return nil
	}
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		c.publish("a", "delivered")
		time.Sleep(time.Second)
		n := c.nodes[0]
		n.old.Store(c.catalog.Current())
		stale.Store(n)
		if err := n.Change(ctx, catalog.DeleteWebhook{ID: w.ID}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.broker.Consumer(ctx, broker.ConsumerQuery{ID: w.ID, Delete: true}); err != nil {
			t.Fatal(err)
		}
		n.d.engine.Probe().Recreate(0)
		if got := replicaOf(c.broker.Partition(0)).Consumers(); len(got) > 0 {
			t.Errorf("got the consumers %+v, want none", got)
		}
	})
}
