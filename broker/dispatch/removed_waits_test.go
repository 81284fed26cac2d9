package dispatch

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// removal removes the first of two events of topic a.
type removal struct {
	name       string
	remove     func(c *cluster)
	next       string // the lease that follows
	gap        bool
	deadLetter int
}

func removals() []removal {
	return []removal{
		{name: "erased", next: "a/2#1", remove: func(c *cluster) { c.erase("a", 1) }},
		{name: "deleted", next: "a/1#1", gap: true, remove: func(c *cluster) {
			c.deleteOrFail("a")
			c.publish("a", "next")
		}},
		{name: "dropped", next: "a/2#1", gap: true, deadLetter: 1, remove: func(c *cluster) { c.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 1}) }},
	}
}

func (c *cluster) deleteOrFail(topic string) {
	c.t.Helper()
	err := c.broker.DeleteTopic(ctx, topic)
	if err != nil {
		c.t.Fatal(err)
	}
}

func TestAJobThatIsGoneHoldsUpNoOther(t *testing.T) {
	for _, r := range removals() {
		for _, when := range []string{"waiting", "leased", "after a failover"} {
			t.Run(r.name+" "+when, func(t *testing.T) {
				testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a", "b"}, Ordering: "ordered"}, func(t *testing.T, w *workers) {
					w.publishMany("a", 2)
					w.publishMany("b", 2)
					receipts := w.wantPull("a/1#1", "b/1#1")
					if when == "leased" {
						r.remove(w.cluster)
						time.Sleep(3 * time.Second)
						w.wantPull()
					}
					w.wantSettled("", pulls.OpNack, time.Hour, receipts...)
					if when == "after a failover" {
						w.failOver()
					}
					if when != "leased" {
						r.remove(w.cluster)
					}
					time.Sleep(2 * time.Second)
					if lag := w.status().Lag.Events; lag != 3 {
						t.Errorf("got a lag of %d, want the next job and those of b", lag)
					}
					got := w.pull(10)
					if len(got.Events) != 1 || nameOf(got.Events[0]) != r.next || (len(got.Gaps) > 0) != r.gap {
						t.Errorf("got %+v, want only %s, and a gap: %v", got, r.next, r.gap)
					}
					w.wantDead(r.deadLetter)
				})
			})
		}
	}
}

func TestAWebhooksEventThatIsGoneHoldsUpNoOther(t *testing.T) {
	var id string
	excluded := removal{name: "excluded", remove: func(c *cluster) {
		_, err := c.Patch(ctx, id, protocol.WebhookPatch{Types: &[]string{"wanted"}})
		if err != nil {
			c.t.Fatal(err)
		}
	}}
	for _, r := range append(removals(), excluded) {
		t.Run(r.name, func(t *testing.T) {
			testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
				c.network.serve("a.example", func(q request) (int, http.Header, error) {
					if q.body == "next" {
						return http.StatusOK, nil, nil
					}
					return http.StatusInternalServerError, nil, nil
				})
				id = c.create(protocol.WebhookSpec{Topics: []string{"a"}, Ordering: "ordered"}).ID
				c.publish("a", "bad")
				_, err := c.broker.Publish(ctx, &protocol.Publish{Event: protocol.Event{Topic: "a", Type: "wanted", Data: []byte("next")}})
				if err != nil {
					t.Fatal(err)
				}
				for len(c.posts()) < 5 {
					time.Sleep(time.Second)
				}
				r.remove(c)
				time.Sleep(4 * time.Second)
				wantStrings(t, "requests", c.network.bodies("a.example"), append(slices.Repeat([]string{"bad"}, 5), "next"))
				c.wantLag(id, 0)
				if got := len(c.read(deadTopic + id)); got != r.deadLetter {
					t.Errorf("got %d dead letters, want %d", got, r.deadLetter)
				}
			})
		})
	}
}

func failSlowly(request) (int, http.Header, error) {
	time.Sleep(3 * time.Second)
	return http.StatusInternalServerError, nil, nil
}

func TestOnlyAnEventThatExpiresDuringItsLastRequestGetsADeadLetter(t *testing.T) {
	list := removals()
	both := removal{name: "erased and deleted", remove: func(c *cluster) {
		c.erase("a", 1)
		c.deleteOrFail("a")
	}}
	for _, r := range append(list, both) {
		t.Run(r.name, func(t *testing.T) {
			testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
				c.network.serve("a.example", failSlowly)
				id := c.create(protocol.WebhookSpec{Topics: []string{"a"}, MaxAttempts: 1}).ID
				c.publish("a", "first")
				c.publish("a", "next")
				time.Sleep(time.Second)
				r.remove(c)
				time.Sleep(time.Minute)
				c.wantLag(id, 0)
				first := slices.DeleteFunc(c.read(deadTopic+id), func(r *broker.Record) bool { return string(r.Data) == "next" })
				if len(first) != r.deadLetter {
					t.Errorf("got the dead letters %v, want %d", first, r.deadLetter)
				}
			})
		})
	}
}

func TestDeadLettersThatAreErasedDuringARedeliveryStayErased(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", failSlowly)
		id := c.create(protocol.WebhookSpec{Topics: []string{"a"}, MaxAttempts: 1}).ID
		c.publish("a", "secret")
		time.Sleep(time.Minute)
		registry := c.Dispatcher
		_, err := registry.Redeliver(ctx, id, "")
		time.Sleep(time.Second)
		if err := errors.Join(err, registry.EraseDeadLetters(ctx, id)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if dead, sent := c.read(deadTopic+id), len(c.posts()); sent != 2 || len(dead) != 0 {
			t.Errorf("got %d requests and the dead letters %v, want 2 and none", sent, dead)
		}
	})
}

func TestErasedDeadLettersHideNoOthers(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
		w.publishMany("a", 50)
		w.leaseAll(func(receipts []string) { w.wantSettled("", pulls.OpDead, 0, receipts...) })
		for offset := range uint64(45) {
			w.erase(protocol.ConsumerDeadPrefix+"jobs", offset+1)
		}
		for limit, want := range map[int]string{20: "[[46 47 48 49 50]]", 2: "[[46 47] [48 49] [50]]"} {
			var pages [][]uint64
			for page := (broker.Batch{}); !page.UpToDate; {
				var err error
				page, err = w.edge.DeadLetters(ctx, "jobs", page.Cursor, limit, func(string) bool { return true })
				if err != nil {
					t.Fatal(err)
				}
				var offsets []uint64
				for _, item := range page.Items {
					offsets = append(offsets, item.Event.Offset)
				}
				pages = append(pages, offsets)
			}
			if got := fmt.Sprint(pages); got != want {
				t.Errorf("limit %d: got the pages %s, want %s", limit, got, want)
			}
		}
	})
}
