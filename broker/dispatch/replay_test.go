package dispatch

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func (c *cluster) replay(id, after string) {
	c.t.Helper()
	if _, err := c.Replay(ctx, id, after); err != nil {
		c.t.Errorf("replay after %s: %v", after, err)
	}
}

// received counts the requests to the default endpoint by body.
func (c *cluster) received() map[string]int {
	count := map[string]int{}
	for _, body := range c.network.bodies("a.example") {
		count[body]++
	}
	return count
}

func TestASecondReplayDoesNotCancelTheFirst(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		for name, failover := range map[string]func(*cluster){"none": func(*cluster) {}, "crash": (*cluster).crashLeader, "move": (*cluster).moveLeader} {
			t.Run(ordering+"/"+name, func(t *testing.T) {
				testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
					c.publishMany("a", 100)
					w := c.create(protocol.WebhookSpec{Rate: 20, Ordering: ordering})
					for _, after := range []string{"earliest", "-1", "latest"} {
						c.replay(w.ID, after)
						time.Sleep(500 * time.Millisecond)
						failover(c)
					}
					if lag := c.get(w.ID).Lag.Events; lag < 50 {
						t.Errorf("got a lag of %d during the replay, want at least 50", lag)
					}
					time.Sleep(20 * time.Second)
					if got := len(c.received()); got != 100 {
						t.Errorf("got %d distinct events, want 100", got)
					}
					c.wantLag(w.ID, 0)
					for p := range c.logs {
						if list := replicaOf(c.broker.Partition(uint16(p))).Consumers(); len(list) != 1 {
							t.Errorf("partition %d: got consumers %+v, want only the webhook's own", p, list)
						}
					}
				})
			})
		}
	}
}

func TestSimultaneousReplaysEachDeliverTheirEventsOnce(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.publishMany("a", 5)
		w := c.create(protocol.WebhookSpec{Rate: 2})
		var wg sync.WaitGroup
		for n := range 5 {
			wg.Go(func() { c.replay(w.ID, fmt.Sprint(-n-1)) })
		}
		wg.Wait()
		time.Sleep(20 * time.Second)
		for i := range 5 {
			if got := c.received()[fmt.Sprint(i)]; got != i+1 {
				t.Errorf("got event %d %d times, want %d", i, got, i+1)
			}
		}
	})
}

func TestAReplayBeyondTheLimitIsRejected(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		c.publishMany("a", 10)
		w := c.create(protocol.WebhookSpec{Rate: 10})
		for range maxReplays {
			c.replay(w.ID, "earliest")
		}
		if _, ok := replicaOf(c.broker.Partition(0)).Consumer(w.ID + "/replay"); !ok {
			t.Error("got no consumer with the stored id of the first slot")
		}
		if _, err := c.Replay(ctx, w.ID, "-1"); protocol.CodeOf(err) != protocol.Conflict {
			t.Errorf("got %v, want conflict", err)
		}
		time.Sleep(20 * time.Second)
		if got := len(c.network.requests("a.example")); got != 10*maxReplays {
			t.Errorf("got %d requests, want %d", got, 10*maxReplays)
		}
		c.replay(w.ID, "-1")
	})
}

func TestACursorAppliesToItsOwnTopicsOnly(t *testing.T) {
	for _, other := range []string{"b", "**"} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.publish("b", "b1")
			c.publish("a", "a1")
			c.publish("b", "b2")
			cursor := c.publish("a", "a2").Cursor
			c.publish("a", "a3")
			c.publish("b", "b3")
			c.create(protocol.WebhookSpec{Topics: []string{"a", other}, After: cursor})
			time.Sleep(time.Second)
			wantStrings(t, "a and "+other, slices.Sorted(slices.Values(c.network.bodies("a.example"))), []string{"a3", "b1", "b2", "b3"})
		})
	}
}
