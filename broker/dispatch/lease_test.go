package dispatch

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

func TestALeaseHidesItsEventUntilItExpires(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Lease: "5s"}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		first := w.wantPull("a/1#1")
		time.Sleep(4 * time.Second)
		w.wantSettled("", pulls.OpExtend, 0, first...)
		time.Sleep(4900 * time.Millisecond)
		w.wantPull()
		if v := w.status(); v.Leased != 1 || v.Lag.Events != 1 {
			t.Errorf("got %d leased and a lag of %d, want 1 and 1", v.Leased, v.Lag.Events)
		}
		time.Sleep(time.Second)
		second := w.wantPull("a/1#2")
		for _, op := range []string{pulls.OpAck, pulls.OpNack, pulls.OpDead, pulls.OpRelease, pulls.OpExtend} {
			w.wantSettled(protocol.LeaseLost, op, 0, first...)
		}
		time.Sleep(6 * time.Second)
		w.ack(second...) // late, but nobody else has the event
		w.ack(first[0], second[0])
		w.wantSettled(protocol.LeaseLost, pulls.OpExtend, 0, second...)
		w.wantPull()
		if v := w.status(); v.Leased != 0 || v.Lag.Events != 0 {
			t.Errorf("got %d leased and a lag of %d, want none", v.Leased, v.Lag.Events)
		}
	})
}

func TestLeasesDelaysAndAcksSurviveAFailover(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testWorkers(t, 2, protocol.ConsumerSpec{Lease: "1m", Ordering: ordering}, func(t *testing.T, w *workers) {
			for _, topic := range []string{"a", "b", "c", "d"} {
				w.publish(topic, "1")
			}
			r := w.wantPull("a/1#1", "b/1#1", "c/1#1", "d/1#1")
			w.ack(r[0])
			w.wantSettled("", pulls.OpNack, 30*time.Second, r[1])
			w.failOver()
			w.wantPull()
			w.wantSettled(protocol.LeaseLost, pulls.OpExtend, 0, r[1])
			w.ack(r[0], r[2])
			time.Sleep(31 * time.Second)
			w.ack(w.wantPull("b/1#2")...)
			w.failOver()
			time.Sleep(30 * time.Second)
			w.wantPull("d/1#2")
		})
	}
}

func TestAnAckSucceedsOnlyOnceItIsReplicated(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publish("a", "1")
		r := w.wantPull("a/1#1")
		w.logs[0].refuse.Store(1 << 20)
		w.wantSettled(protocol.OutcomeUnknown, pulls.OpAck, 0, r...)
		w.wantSettled(protocol.OutcomeUnknown, pulls.OpAck, 0, r...) // the leader has finished it in memory
		w.logs[0].refuse.Store(2)
		w.ack(r...)
		w.failOver()
		time.Sleep(time.Minute)
		w.wantPull()
	})
}

func TestAnOrderedTopicWaitsForItsPreviousEvent(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Ordering: orderingOrdered}, func(t *testing.T, w *workers) {
		w.publishMany("a", 3000)
		w.publishMany("b", 2)
		time.Sleep(time.Second)
		r := w.wantPull("a/1#1", "b/1#1")
		w.wantSettled("", pulls.OpNack, -1, r[0])
		w.ack(r[1])
		w.wantPull("b/2#1")
		time.Sleep(3 * time.Second)
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/1#2")...)
		w.wantDead(1)
		w.wantPull("a/2#1")
	})
}

func TestTheLastAttemptEndsInADeadLetter(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{MaxAttempts: 2, Lease: "2s"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 2)
		w.wantSettled("", pulls.OpRelease, 0, w.wantPull("a/1#1", "a/2#1")...)
		r := w.wantPull("a/1#1", "a/2#1")
		w.wantSettled("", pulls.OpNack, 0, r[0], r[0], r[1])
		w.wantSettled("", pulls.OpNack, time.Hour, w.wantPull("a/1#2", "a/2#2")[0])
		w.wantDead(1)
		w.failOver()
		w.wantPull()
		w.wantDead(1)
		time.Sleep(3 * time.Second)
		w.wantPull()
		w.wantDead(2)
	})
}

func TestRetriesDoNotUseUpLeasesAndLimitsAreReported(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1h"}, func(t *testing.T, w *workers) {
		w.publishMany("a", 3000)
		var held [][]string
		for i, reason := range []string{"limit of 1024 leases", "await a retry", "await a retry"} {
			want := []int{1024, 1000, 0}[i]
			if got := w.leaseAll(func(r []string) { held = append(held, r) }); got != want {
				t.Fatalf("got %d leases beside %d retries, want %d", got, i*progress.MaxLeases, want)
			}
			w.failOver()
			w.wantPull()
			w.wantReason(reason)
			for ; len(held) > 0; held = held[1:] {
				w.wantSettled("", pulls.OpNack, time.Hour, held[0]...)
			}
		}
		time.Sleep(2 * measurePeriod)
		if s := w.Stats(); s.Consumers.AtLimit != 1 || s.Consumers.Lag != 3000 || s.Consumers.Leases != 0 || s.Endpoints != 0 {
			t.Errorf("got %+v, want one consumer at its limit with a lag of 3000, and no webhook", s)
		}
	})
}

func TestAnEntryDoesNotGrowWithTheLeases(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Ordering: orderingOrdered}, func(t *testing.T, w *workers) {
		for _, n := range numbers(1000, 1999) {
			w.publish(strings.Repeat("t", protocol.MaxTopicBytes-4)+n, "1")
		}
		var last string
		w.leaseAll(func(r []string) { last = r[0] })
		total, largest := 0, 0
		for range 500 {
			w.wantSettled("", pulls.OpExtend, 0, last)
			_, size := w.logs[0].saved()
			total, largest = total+size, max(largest, size)
		}
		if t.Logf("%d bytes on average, at most %d", total/500, largest); total/500 > 1000 {
			t.Errorf("got entries of %d bytes on average beside 1,000 leases, want at most 1,000", total/500)
		}
		w.failOver()
		if got := w.status().Leased; got != 1000 {
			t.Errorf("got %d leases, want 1000", got)
		}
	})
}

func TestAReplayWaitsForTheLeaseOfAnEvent(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.publishMany("a", 2)
		r := w.wantPull("a/1#1", "a/2#1")
		w.ack(r[0])
		if _, err := w.edge.Replay(context.Background(), "jobs", "earliest"); err != nil {
			t.Fatal(err)
		}
		w.ack(w.wantPull("a/1#1")[0], r[1])
		time.Sleep(2 * leasedElsewhere)
		last := w.wantPull("a/2#1")
		w.ack(last...)
		time.Sleep(time.Second)
		w.ack(last...)
		if got := len(replicaOf(w.broker.Partition(0)).Consumers()); got != 1 {
			t.Errorf("got %d stored readers after the replay, want 1", got)
		}
	})
}

func TestRetentionIsAnnouncedAndThenReportedAsAGap(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100})
		w.publishMany("a", 50)
		w.wantReason("")
		w.publishMany("a", 30)
		w.wantReason("max_events is 100")
		time.Sleep(2 * measurePeriod)
		if got := w.Stats().Consumers.NearRetention; got != 1 {
			t.Errorf("got %d consumers near retention, want 1", got)
		}
		w.publishMany("a", 30)
		time.Sleep(time.Second)
		w.wantDead(10)
		w.wantReason("is removing")
		w.failOver()
		_, release, err := w.edge.Pull(context.Background(), "jobs", "", 100, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		release()
		time.Sleep(time.Second)
		w.failOver()
		got := w.pull(100)
		if len(got.Events) != 100 || got.Events[0].Attempt != 1 || len(got.Gaps) != 1 || got.Gaps[0].From != 1 || got.Gaps[0].To != 10 {
			t.Fatalf("got %d events and the gaps %+v, want 100 first attempts and the offsets 1 to 10", len(got.Events), got.Gaps)
		}
		w.publishMany("a", 10) // removes leased events
		time.Sleep(time.Second)
		if !slices.ContainsFunc(w.read(consumerStateTopic), func(e *broker.Record) bool { return e.Type == "pushd.consumer.gap" }) {
			t.Errorf("%s has no gap", consumerStateTopic)
		}
		w.ack(receiptsOf(got)...)
		w.wantDead(10)
		if got := w.pull(100); len(got.Events) != 10 || got.Gaps != nil {
			t.Errorf("got %d events and the gaps %+v, want 10 and none", len(got.Events), got.Gaps)
		}
		w.wantReason("")
	})
}

func TestABacklogIsAnnouncedAndDeadLetteredAtItsAge(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Lease: "1h"}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "20s"})
		w.publishMany("a", 300)
		leased := receiptsOf(w.pull(1))
		time.Sleep(11 * time.Second)
		w.wantReason("max_age (20s)")
		w.wantDead(0)
		time.Sleep(8 * time.Second)
		w.wantDead(0)
		time.Sleep(2 * time.Second)
		w.wantDead(300)
		w.ack(leased...)
		w.wantPull()
		if s := w.Stats().Consumers; s.Leases != 0 || s.Dead != 300 || w.warnings.Load() != 1 {
			t.Errorf("got %+v and %d warnings, want no lease, 300 dead letters and one warning", s, w.warnings.Load())
		}
	})
}
