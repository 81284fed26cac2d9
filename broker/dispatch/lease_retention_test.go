package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// However the lease ends, the topic continues at once, and the event has one dead letter.
func TestMaxAgeCopiesALeasedEventButNeverEndsItsLease(t *testing.T) {
	for _, end := range []string{pulls.OpAck, pulls.OpNack, pulls.OpDead, pulls.OpRelease, "expiry"} {
		testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}, Ordering: orderingOrdered, Lease: "1m"}, func(t *testing.T, w *workers) {
			w.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
			w.publishMany("a", 2)
			first := w.wantPull("a/1#1")
			time.Sleep(10 * time.Second)
			w.wantDead(2)
			w.publish("a", "3")
			w.wantPull()
			w.wantSettled("", pulls.OpExtend, time.Second, first...)
			if end == "expiry" {
				time.Sleep(1200 * time.Millisecond)
			} else {
				w.wantSettled("", end, time.Hour, first...)
				time.Sleep(200 * time.Millisecond)
			}
			got := w.pull(100)
			if len(got.Events) != 1 || nameOf(got.Events[0]) != "a/3#1" || got.Gaps != nil {
				t.Errorf("after %s: got %+v, want offset 3 and no gap", end, got)
			}
			w.wantDead(2)
		})
	}
}

func TestNoLimitEndsALeaseEvenAcrossAFailover(t *testing.T) {
	for _, p := range []protocol.Policy{{MaxAge: "4s"}, {MaxEvents: 2}, {MaxBytes: 2000}} {
		for _, ordering := range []string{orderingParallel, orderingOrdered} {
			testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}, Ordering: ordering, Lease: "1m"}, func(t *testing.T, w *workers) {
				p.Pattern = "a"
				w.setPolicy(p)
				w.publish("a", "1")
				first := w.wantPull("a/1#1")
				for range 2 {
					w.publishMany("a", 200)
					time.Sleep(10 * time.Second)
					w.publish("a", "x")
					if ordering == orderingOrdered {
						w.wantPull()
					}
					w.wantSettled("", pulls.OpExtend, 0, first...)
					w.failOver()
				}
				w.ack(first...)
				if got := w.pullFrom(w.edge, 1, time.Second); len(got.Events)+len(got.Gaps) == 0 {
					t.Errorf("%+v, %s: got nothing after the acknowledgement", p, ordering)
				}
			})
		}
	}
}

func TestAHungJobAndAFailingOneAreReported(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		r := w.wantPull("a/1#1")
		for range 3 {
			w.wantReason("")
			time.Sleep(21 * time.Second)
			w.wantSettled("", pulls.OpExtend, 0, r...)
		}
		w.wantReason("an event of a has been leased for 1m3s")
		if got := w.Dispatcher.Consumers().Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], "consumer jobs: an event of a has been leased") {
			t.Errorf("got the warnings %q, want one about the hung job", got)
		}
		w.wantSettled("", pulls.OpNack, time.Minute, r...)
		for range 3 {
			time.Sleep(61 * time.Second)
			w.nackAll(time.Minute)
		}
		w.wantReason("") // a delay is the worker's choice
		time.Sleep(61 * time.Second)
		w.nackAll(-1)
		w.wantReason("an event of a has failed 5 times")
		w.wantRetried("", 0, 1)
		w.ackAll()
		w.wantReason("")
	})
}
