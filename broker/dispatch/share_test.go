package dispatch

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

var forAnHour = protocol.ConsumerSpec{Lease: "1h"}

// nackAll fails every event that can be leased, and returns their number.
func (w *workers) nackAll(delay time.Duration) int {
	return w.leaseAll(func(r []string) { w.wantSettled("", pulls.OpNack, delay, r...) })
}

func (w *workers) ackAll() int { return w.leaseAll(func(r []string) { w.ack(r...) }) }

func (c *cluster) publishToEach(prefix string, topics int, data string) {
	for i := range topics {
		c.publish(fmt.Sprint(prefix, i), data)
	}
}

func TestTopicsTakeTurnsAndALoneOneFillsBatchesInOrder(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("hot", 5000)
		w.publishToEach("cold.", 30, "x")
		synctest.Wait()
		cold, offset := 0, uint64(0)
		for round := range 6 {
			got := w.pull(100)
			for _, e := range got.Events {
				if e.Topic != "hot" {
					cold++
				} else if offset++; e.Offset != offset {
					t.Fatalf("got offset %d of the hot topic, want %d", e.Offset, offset)
				}
			}
			if len(got.Events) != 100 || round == 1 && cold != 30 {
				t.Fatalf("pull %d: got %d events and %d cold ones so far, want 100, and 30 after two pulls", round, len(got.Events), cold)
			}
			if w.ack(receiptsOf(got)...); round == 3 {
				w.failOver()
			}
		}
	})
}

func TestDelayedEventsStopNoOtherTopic(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("failing", 2100)
		w.nackAll(time.Hour)
		w.wantReason("other topics continue")
		w.failOver()
		w.publishMany("busy", 200)
		if got := w.pull(100); len(got.Events) != 100 || got.Events[99].Topic != "busy" {
			t.Fatalf("got %d events of a healthy topic, want a full batch", len(got.Events))
		}
		for range 4 {
			w.publishToEach("failing.", 510, "x")
		}
		w.nackAll(time.Hour)
		w.publishToEach("good.", 30, "x")
		if got := w.ackAll(); got != 30 {
			t.Errorf("got %d events beside 512 topics that wait, want 30", got)
		}
		w.publishToEach("more.", 600, "x")
		w.nackAll(time.Hour)
		w.wantReason("new events wait")
	})
}

func TestATopicContinuesOnceThereIsRoomAlthoughItsLastEventWaits(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("a", 1500)
		for range 12 {
			w.wantSettled("", pulls.OpNack, time.Minute, receiptsOf(w.pull(100))...)
		}
		late := w.nackAll(time.Hour)
		time.Sleep(2 * time.Minute)
		if got := w.ackAll(); got != 1500-late || late == 300 {
			t.Errorf("got %d events beside %d that wait for an hour, want the others, and some held back before", got, late)
		}
	})
}

func TestDueRetriesLeaveTurnsToOtherTopics(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("failing", 1000)
		w.nackAll(time.Minute)
		time.Sleep(2 * time.Minute)
		w.publish("good", "x")
		if got := w.pull(2).Events; len(got) != 2 || got[0].Topic != "good" && got[1].Topic != "good" {
			t.Errorf("got %+v, want the new event among the first two", got)
		}
	})
}

func TestRejectedEventsOfAWebhookStopNoOtherTopic(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			return map[bool]int{true: 200, false: 404}[r.body == "good"], nil, nil
		})
		id := c.create(protocol.WebhookSpec{}).ID
		c.publishMany("failing", 2100)
		time.Sleep(time.Second)
		c.publishToEach("good.", 30, "good")
		time.Sleep(500 * time.Millisecond)
		c.wantGood("behind 2,100 rejected events", 30)
		if got := c.get(id).StateReason; !strings.Contains(got, "await a retry") {
			t.Errorf("got the state_reason %q, want it to name the limit", got)
		}
	})
}

func TestABacklogBecomesAStream(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{Rate: 10})
		c.publishMany("a", 100)
		time.Sleep(time.Second)
		open := replicaOf(c.broker.Partition(0)).Consumers()[0].State.Open
		if !slices.ContainsFunc(open, func(o consumer.OpenEvent) bool { return o.Topic != "" }) {
			t.Errorf("got the open events %+v, want a stream among them", open)
		}
	})
}

func TestASuccessfulProbeEndsBackoffsButNoDelay(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "2s"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 1500)
		w.wantSettled("", pulls.OpNack, time.Hour, receiptsOf(w.pull(10))...)
		for _, pause := range []time.Duration{3 * time.Second, 8 * time.Second, 22 * time.Second, 0} {
			w.nackAll(-1)
			time.Sleep(pause)
		}
		w.nackAll(-1) // the backoff is now about 54 s
		for probe := range 4 {
			got := w.pullFrom(w.edge, 100, 2*progress.ProbePeriod)
			if len(got.Events) != 1 || got.Events[0].Attempt > 5 {
				t.Fatalf("got %d events, want one probe: %+v", len(got.Events), got.Events[:min(len(got.Events), 1)])
			}
			if probe%2 == 0 { // the others expire
				w.wantSettled("", pulls.OpNack, -1, receiptsOf(got)...)
			}
		}
		for _, o := range replicaOf(w.broker.Partition(0)).Consumers()[0].State.Open {
			if o.Attempts > 4 {
				t.Fatalf("got %d attempts of position %d, want the probes not to count", o.Attempts, o.Position)
			}
		}
		w.ack(receiptsOf(w.pullFrom(w.edge, 100, 2*progress.ProbePeriod))...)
		if got := w.ackAll(); got != 1500-10-1 {
			t.Errorf("got %d events after the probe's success, want all but it and the 10 delayed ones", got)
		}
	})
}

func TestFromItsSecondExpiredLeaseAnEventWaitsForTheBackoff(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1s", MaxAttempts: 3}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		w.wantPull("a/1#1")
		time.Sleep(1100 * time.Millisecond)
		w.wantPull("a/1#2")
		time.Sleep(5 * time.Second)
		w.wantPull()
		time.Sleep(4 * time.Second)
		w.wantPull("a/1#3")
		time.Sleep(1100 * time.Millisecond)
		w.wantDead(1)
	})
}

// Whatever fails, and wherever the leader changes, each event is acknowledged exactly once in the end.
func TestSharingLosesAndRepeatsNoEvent(t *testing.T) {
	for seed := range uint64(3) {
		testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1h", MaxAttempts: 1000}, func(t *testing.T, w *workers) {
			r, acked, published := rand.New(rand.NewPCG(seed, 0)), map[string]bool{}, 0
			ack := func(got wire.Pulled) {
				for _, e := range got.Events {
					if name := fmt.Sprint(e.Topic, "/", e.Offset); acked[name] {
						t.Fatalf("seed %d: %s returned after its acknowledgement", seed, name)
					} else {
						acked[name] = true
					}
				}
				w.ack(receiptsOf(got)...)
			}
			for range 120 {
				switch roll := r.IntN(20); {
				case roll < 4:
					n := 1 + r.IntN(300)
					w.publishMany(fmt.Sprint("t", r.IntN(1+r.IntN(8))), n)
					published += n
				case roll < 15:
					w.wantSettled("", pulls.OpNack, time.Minute, receiptsOf(w.pull(1+r.IntN(100)))...)
				case roll < 19:
					ack(w.pull(1 + r.IntN(100)))
				default:
					w.failOver()
				}
				if lag := w.status().Lag.Events; int(lag) != published-len(acked) || len(replicaOf(w.broker.Partition(0)).Consumers()[0].State.Open) > consumer.MaxOpenEvents {
					t.Fatalf("seed %d: got a lag of %d, want %d", seed, lag, published-len(acked))
				}
			}
			time.Sleep(2 * time.Minute)
			for got := w.pull(100); len(got.Events) > 0; got = w.pull(100) {
				ack(got)
			}
			if len(acked) != published {
				t.Errorf("seed %d: got %d of %d events", seed, len(acked), published)
			}
		})
	}
}
