package dispatch

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAGapIsToldWhateverTheTopicsName(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		topic := strings.Repeat("a", protocol.MaxTopicBytes)
		c.setPolicy(protocol.Policy{Pattern: "**", MaxEvents: 1})
		w := c.create(protocol.WebhookSpec{Topics: []string{topic}})
		if _, err := c.Pause(ctx, w.ID); err != nil {
			t.Fatal(err)
		}
		c.publishMany(topic, 100)
		time.Sleep(time.Second)
		if _, err := c.Resume(ctx, w.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if len(c.read(stateTopic)) == 0 {
			t.Error("nobody was told of the gap")
		}
	})
}

func TestAGapIsNotTakenAsToldByARequestFromBefore(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 1})
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publish("a", "1")
		time.Sleep(time.Second)
		c.network.serve("a.example", slowly(10*time.Second))
		c.publish("a", "2")
		time.Sleep(time.Second)
		if _, err := c.Pause(ctx, w.ID); err != nil { // the request with 2 is under way
			t.Fatal(err)
		}
		c.publishMany("a", 100)
		if _, err := c.Resume(ctx, w.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		list := c.network.requests("a.example")
		if last := list[len(list)-1]; last.header.Get("Pushd-Gap") == "" {
			t.Errorf("the request with event %s tells of no gap", last.header.Get("Pushd-Offset"))
		}
	})
}

// recordedGaps returns the offsets that a state topic reports as lost.
func (c *cluster) recordedGaps(topic string) (offsets []uint64) {
	for _, r := range c.read(topic) {
		var notice struct{ Gap *protocol.Gap }
		if err := json.Unmarshal(r.Data, &notice); err != nil {
			c.t.Fatal(err)
		}
		for g := notice.Gap; g != nil && g.From <= g.To; g.From++ {
			offsets = append(offsets, g.From)
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

func TestAConsumersGapIsKeptUntilItsEventIsStored(t *testing.T) {
	for _, crash := range []bool{false, true} {
		testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
			w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 3})
			for range 5 {
				w.publish("a", "x")
				synctest.Wait()
			}
			w.logs[0].full.Store(true)
			got := w.pull(100)
			if w.ack(receiptsOf(got)...); len(got.Events) != 3 || len(got.Gaps) != 1 {
				t.Fatalf("got %+v, want 3 events and a gap although the state topic is unavailable", got)
			}
			if time.Sleep(time.Minute); crash {
				w.failOver()
			}
			w.logs[0].full.Store(false)
			time.Sleep(time.Minute)
			if got := w.recordedGaps(consumerStateTopic); !slices.Equal(got, []uint64{1, 2}) {
				t.Errorf("crash %v: got the lost offsets %v, want 1 and 2", crash, got)
			}
			w.pull(1)
			time.Sleep(time.Second)
			if got := replicaOf(w.broker.Partition(0)).Consumers()[0].State.Gaps; got != nil {
				t.Errorf("crash %v: the state still has the gaps %+v", crash, got)
			}
		})
	}
}

func TestAWebhooksProgressPassesAGapOnlyOnceItsEventIsStored(t *testing.T) {
	for _, crash := range []bool{false, true} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 3})
			id := c.create(protocol.WebhookSpec{Topics: []string{"a"}}).ID
			c.nodes[0].leads.Store(false)
			time.Sleep(time.Second)
			c.publishMany("a", 5)
			c.logs[0].full.Store(true)
			c.nodes[0].leads.Store(true)
			if time.Sleep(time.Minute); crash {
				c.crashLeader()
			}
			c.logs[0].full.Store(false)
			time.Sleep(time.Minute)
			if got := c.recordedGaps(stateTopic); !slices.Equal(got, []uint64{1, 2}) {
				t.Errorf("crash %v: got the lost offsets %v, want 1 and 2", crash, got)
			}
			c.wantLag(id, 0)
		})
	}
}
