package dispatch

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

var inOrder = protocol.ConsumerSpec{Ordering: orderingOrdered, Lease: "1h"}

func (w *workers) replayJobs(after string) {
	w.t.Helper()
	if _, err := w.edge.Replay(w.t.Context(), "jobs", after); err != nil {
		w.t.Errorf("replay after %s: %v", after, err)
	}
}

func TestAReplayKeepsWhatIsConfirmedWhileItRuns(t *testing.T) {
	testWorkers(t, 1, inOrder, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		w.publish("b", "1")
		var leased []string
		edge := w.nodes[1]
		edge.first = func() {
			edge.first = func() { // the partitions are written, and the catalog is not
				leased = w.wantPull("a/1#1", "b/1#1")
				w.ack(leased[0])
			}
		}
		w.replayJobs("latest")
		w.wantPull()
		w.wantSettled("", pulls.OpExtend, 0, leased[1])
	})
}

// The query is the one that every release sends.
func TestAReplayWhoseNodeDiesKeepsWhatIsConfirmedAfterwards(t *testing.T) {
	for _, refused := range []int32{0, 2} {
		testWorkers(t, 1, inOrder, func(t *testing.T, w *workers) {
			w.publish("a", "1")
			w.ack(w.wantPull("a/1#1")...)
			w.publish("b", "1")
			q := broker.ConsumerQuery{ID: w.catalog.Current().Consumer("jobs").ID, Topics: []string{"**"}, Begin: true, Ordered: true, Epoch: 2, After: "earliest"}
			begin := func() {
				if _, err := w.broker.Consumer(t.Context(), q); err != nil {
					t.Fatal(err)
				}
			}
			w.logs[0].refuse.Store(refused)
			begin()
			leased := w.wantPull("a/1#1", "b/1#1")
			w.ack(leased[0])
			begin() // a retry rewinds nothing
			w.failOver()
			w.wantPull()
			w.wantSettled("", pulls.OpExtend, 0, leased[1])
		})
	}
}

func TestReplaysOfNothingUnderLoadRepeatNothing(t *testing.T) {
	testWorkers(t, 2, inOrder, func(t *testing.T, w *workers) {
		const topics, each = 8, 25
		var wg sync.WaitGroup
		var seen sync.Map
		for range 4 {
			wg.Go(func() {
				for got := w.pullFrom(w.edge, 1, 5*time.Second); len(got.Events) > 0; got = w.pullFrom(w.edge, 1, 5*time.Second) {
					if _, again := seen.LoadOrStore(nameOf(got.Events[0]), true); again {
						t.Errorf("%s was leased twice", nameOf(got.Events[0]))
					}
					time.Sleep(time.Millisecond)
					if results, err := w.edge.Ack(t.Context(), "jobs", receiptsOf(got)); err != nil || results[0] != nil {
						t.Errorf("ack of %s: %v, %v", nameOf(got.Events[0]), results, err)
					}
				}
			})
		}
		for range each {
			for _, topic := range numbers(1, topics) {
				w.publish(topic, "x")
			}
			time.Sleep(time.Millisecond)
			w.replayJobs("latest")
		}
		wg.Wait()
		if v := w.status(); v.Lag.Events != 0 || v.Leased != 0 {
			t.Errorf("got a lag of %d and %d leases, want none", v.Lag.Events, v.Leased)
		}
	})
}

func TestAReplayOfAnOrderedWebhookWaitsForItsRequest(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(request) (int, http.Header, error) {
			time.Sleep(300 * time.Millisecond)
			return http.StatusOK, nil, nil
		})
		id := c.create(protocol.WebhookSpec{Ordering: orderingOrdered}).ID
		c.publishMany("a", 10)
		for range 5 {
			time.Sleep(400 * time.Millisecond)
			c.replay(id, "latest")
		}
		time.Sleep(5 * time.Second)
		wantStrings(t, "requests", c.network.bodies("a.example"), numbers(0, 9))
	})
}

func TestAnEntryThatThePartitionIgnoresConfirmsNothing(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		leased := w.wantPull("a/1#1")
		q := broker.ConsumerQuery{ID: w.catalog.Current().Consumer("jobs").ID, Delete: true}
		if _, err := w.broker.Consumer(t.Context(), q); err != nil {
			t.Fatal(err)
		}
		w.wantSettled(protocol.OutcomeUnknown, pulls.OpAck, 0, leased...)
	})
}

func TestAnIdleConsumerBesideOtherTrafficLeasesAtOnce(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
		for offset := 1; offset <= 2; offset++ {
			w.publishMany("other", staleFloor+1)
			time.Sleep(time.Second)
			w.publish("a", "x")
			began := time.Now()
			w.ack(w.wantPull(fmt.Sprintf("a/%d#1", offset))...)
			if took := time.Since(began); took > 10*time.Millisecond {
				t.Errorf("the pull and the ack took %v", took)
			}
		}
	})
}
