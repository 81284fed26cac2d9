package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

const testInterval = 4 * time.Millisecond

// pacedFixture is a broker with a commit interval. Time starts at a tick.
func pacedFixture(t *testing.T, partitions int) *fixture {
	t.Helper()
	return newManualNode(t, Options{Self: "self", CommitInterval: testInterval}).lead(partitions).logPolicies()
}

// timedPublish submits an event. The channel gets the time until its response.
func (f *fixture) timedPublish(topic string, data []byte) <-chan time.Duration {
	took, began := make(chan time.Duration, 1), time.Now()
	f.Submit(f.t.Context(), []protocol.Publish{{Event: protocol.Event{Topic: topic, Data: data}}}, func(r []Result) {
		if r[0].Err != nil {
			f.t.Errorf("publish to %s: %v", topic, r[0].Err)
		}
		took <- time.Since(began)
	})
	synctest.Wait()
	return took
}

func TestLeadersProposeTogetherOncePerCommitInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := pacedFixture(t, 3)
		edge, _ := newEdge(t, f)
		chance, want := rand.New(rand.NewPCG(1, 2)), map[string][]string{}
		var wg sync.WaitGroup
		for i := range 2000 {
			time.Sleep(time.Duration(chance.ExpFloat64() * float64(testInterval) / 30))
			topic, through, limit := fmt.Sprint("local.", chance.IntN(10)), f, testInterval
			if i%2 == 0 { // another node's batch may wait for the one before it
				topic, through, limit = fmt.Sprint("remote.", chance.IntN(10)), edge, 2*testInterval
			}
			want[topic] = append(want[topic], fmt.Sprint(i))
			response := through.timedPublish(topic, fmt.Append(nil, i))
			wg.Go(func() {
				if took := <-response; took > limit {
					t.Errorf("event %d of %s took %v, want at most %v", i, topic, took, limit)
				}
			})
		}
		wg.Wait()
		for id, log := range f.logs {
			var last int64
			for _, entry := range log.entries[1:] { // the first has the policies
				c, err := command.Decode(entry, nil)
				if err != nil || c.Time%int64(testInterval) != 0 || c.Time == last {
					t.Fatalf("partition %d: got an entry at %d after one at %d (%v), want one per tick", id, c.Time, last, err)
				}
				last = c.Time
			}
		}
		for topic, events := range want {
			if got := f.take(len(events), "earliest", topic); !slices.Equal(got, events) {
				t.Errorf("%s: got %v, want %v", topic, got, events)
			}
		}
	})
}

func TestAPublisherThatWaitsStoresOneEventPerCommitInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := pacedFixture(t, 1)
		edge, _ := newEdge(t, f)
		for _, through := range []*fixture{f, f, edge, edge} {
			if took := <-through.timedPublish("a", nil); took != testInterval {
				t.Errorf("through %s: got %v, want %v", through.options.Self, took, testInterval)
			}
		}
	})
}

func TestAFullBatchDoesNotWaitForTheCommitInterval(t *testing.T) {
	for _, c := range []struct{ events, bytes int }{{command.MaxEvents, 1}, {2, maxBatchBytes / 2}, {1, maxBatchBytes}} {
		synctest.Test(t, func(t *testing.T) {
			f := pacedFixture(t, 1)
			edge, _ := newEdge(t, f)
			data := make([]byte, c.bytes)
			first := f.timedPublish("a", data)
			for range c.events - 1 {
				f.timedPublish("a", data)
			}
			if took := <-first; took != 0 {
				t.Errorf("%+v: got a response after %v, want it immediately", c, took)
			}
			synctest.Wait()
			began := time.Now()
			results := edge.PublishBatch(t.Context(), slices.Repeat([]protocol.Publish{{Event: protocol.Event{Topic: "b", Data: make([]byte, maxBatchBytes)}}}, 2))
			if results[1].Err != nil || time.Since(began) != 0 {
				t.Errorf("forwarded: got %v after %v, want success immediately", results[1].Err, time.Since(began))
			}
			if took := <-f.timedPublish("c", nil); took != testInterval {
				t.Errorf("%+v: the next event took %v, want %v", c, took, testInterval)
			}
		})
	}
}

func TestSuspendingTheCommitIntervalReleasesPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := pacedFixture(t, 1)
		edge, _ := newEdge(t, f)
		local, remote := f.timedPublish("a", nil), edge.timedPublish("b", nil)
		resume := f.SuspendCommitInterval()
		f.SuspendCommitInterval()()
		if got := []time.Duration{<-local, <-remote, <-f.timedPublish("a", nil)}; slices.Max(got) != 0 {
			t.Errorf("got responses after %v, want them immediately", got)
		}
		resume()
		if took := <-f.timedPublish("a", nil); took != testInterval {
			t.Errorf("after resume: got %v, want %v", took, testInterval)
		}
	})
}

func TestNoPublishWaitsForTheCommitIntervalAtAFreezeOrAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := pacedFixture(t, 1)
		responses := make(chan struct{}, 2)
		submit := func() {
			f.Submit(t.Context(), []protocol.Publish{{Event: protocol.Event{Topic: "a"}}}, func([]Result) { responses <- struct{}{} })
		}
		submit()
		s, _ := f.Broker.Splitter(0)
		if _, err := s.Freeze(t.Context(), f.catalog.Load().Routing()); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); len(f.queueOf(0).waiting) > 0 {
			t.Error("an event still waits for the tick after the freeze")
		}
		submit()
		if f.Close(); len(responses) != 2 {
			t.Errorf("got %d responses before Close returned, want 2", len(responses))
		}
	})
}
