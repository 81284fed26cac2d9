package dispatch

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/paging"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// eachColdSeed runs a subtest per seed.
func eachColdSeed(t *testing.T, run func(t *testing.T, seed uint64)) {
	seeds := uint64(6)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { run(t, seed) })
	}
}

// coldHistory publishes to sealed segments whose indexes miss pages at random.
type coldHistory struct {
	*rand.Rand
	cluster   *cluster
	published map[string]int // by topic; the payloads count from 0
}

func newColdHistory(c *cluster, seed uint64) *coldHistory {
	c.t.Cleanup(paging.ForceMisses(filepath.Dir(c.broker.Partition(0).SegmentPath("any")), seed))
	return &coldHistory{rand.New(rand.NewPCG(seed, 0)), c, map[string]int{}}
}

// publishSegment returns the number of new events.
func (h *coldHistory) publishSegment() int {
	events := 1 + h.IntN(150)
	for range events {
		topic := fmt.Sprint("t.", h.IntN(1+h.IntN(8)))
		h.cluster.publish(topic, fmt.Sprint(h.published[topic]))
		h.published[topic]++
	}
	splitter, _ := h.cluster.broker.Splitter(0)
	if _, err := splitter.Prepare(ctx); err != nil { // ends the segment
		h.cluster.t.Fatal(err)
	}
	time.Sleep(time.Second) // the one before it is sealed
	return events
}

func TestAWebhookDeliversInOrderWhileIndexPagesAreMissing(t *testing.T) {
	eachColdSeed(t, func(t *testing.T, seed uint64) {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			h := newColdHistory(c, seed)
			fails := func(r request) bool { return r.n%50 == 0 }
			c.network.serve("a.example", func(r request) (int, http.Header, error) {
				if fails(r) {
					return down(r)
				}
				return slowly(200 * time.Millisecond)(r)
			})
			w := c.create(protocol.WebhookSpec{Topics: []string{"t.*"}, Ordering: "ordered"})
			for range 8 {
				if h.publishSegment(); h.IntN(3) == 0 {
					c.crashLeader()
				}
			}
			time.Sleep(10 * time.Minute)
			got := map[string][]string{}
			for _, r := range c.network.requests("a.example") {
				if !fails(r) && !slices.Contains(got[r.topic], r.body) { // a new leader may repeat events
					got[r.topic] = append(got[r.topic], r.body)
				}
			}
			for topic, events := range h.published {
				wantStrings(t, topic, got[topic], numbers(0, events-1))
			}
			c.wantLag(w.ID, 0)
		})
	})
}

func TestAConsumerGetsEachEventOnceWhileIndexPagesAreMissing(t *testing.T) {
	eachColdSeed(t, func(t *testing.T, seed uint64) {
		testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1h", MaxAttempts: 1000}, func(t *testing.T, w *workers) {
			h, acked, published := newColdHistory(w.cluster, seed), map[string]bool{}, 0
			work := func(limit int) (more bool) {
				got := w.pull(limit)
				for _, e := range got.Events {
					name := fmt.Sprint(e.Topic, "/", e.Offset)
					if acked[name] {
						t.Fatalf("%s returned after its acknowledgement", name)
					}
					acked[name] = true
				}
				w.ack(receiptsOf(got)...)
				return len(got.Events) > 0
			}
			for range 8 {
				published += h.publishSegment()
				w.wantSettled("", pulls.OpNack, 3*time.Second, receiptsOf(w.pull(1+h.IntN(30)))...)
				if work(1 + h.IntN(30)); h.IntN(3) == 0 {
					w.failOver()
				}
				if lag := w.status().Lag.Events; int(lag) != published-len(acked) {
					t.Fatalf("got a lag of %d, want %d", lag, published-len(acked))
				}
			}
			time.Sleep(time.Minute)
			for work(100) {
			}
			if len(acked) != published {
				t.Errorf("got %d of %d events", len(acked), published)
			}
		})
	})
}
