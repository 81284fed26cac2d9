package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// testHeld runs a test with a consumer whose topic "a" is full at 100 events.
func testHeld(t *testing.T, ordering string, run func(t *testing.T, w *workers)) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "1h", Ordering: ordering}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100, WhenFull: protocol.WhenFullReject})
		run(t, w)
	})
}

// offer publishes to "a", and reports whether the topic has taken the event.
func (w *workers) offer() bool {
	w.t.Helper()
	_, err := w.broker.Publish(w.t.Context(), &protocol.Publish{Event: protocol.Event{Topic: "a"}})
	if err != nil && protocol.CodeOf(err) != protocol.BacklogFull {
		w.t.Fatal(err)
	}
	return err == nil
}

// work offers 50 jobs a second, and acknowledges those that it gets. It returns how many were refused.
func (w *workers) work(jobs int) (refused int) {
	for range jobs / 5 {
		for range 5 {
			if !w.offer() {
				refused++
			}
		}
		w.ackAll()
		time.Sleep(100 * time.Millisecond)
	}
	return refused
}

// failOften leaves the only ready event in a backoff of minutes.
func (w *workers) failOften(event string) {
	for _, attempt := range numbers(1, 5) {
		w.wantSettled("", pulls.OpNack, 0, w.wantPull(event+"#"+attempt)...)
	}
	w.wantSettled("", pulls.OpNack, -1, w.wantPull(event+"#6")...)
}

func TestTheDefaultLimitsKeepABacklogAndARetryBehindIt(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "1h"}, func(t *testing.T, w *workers) {
		const jobs = retention.DefaultEvents + 300
		w.publishMany("a", jobs)
		w.wantSettled("", pulls.OpNack, time.Minute, receiptsOf(w.pull(1))...)
		if got := w.ackAll(); got != jobs-1 {
			t.Errorf("got %d jobs, want %d", got, jobs-1)
		}
		w.publish("a", "x")
		w.ackAll()
		w.later.Store(int64(time.Minute))
		time.Sleep(time.Second)
		w.ack(w.wantPull("a/1#2")...)
		w.wantDead(0)
		w.publish("a", "x")
		time.Sleep(5 * time.Second)
		if info, err := w.broker.Topic(t.Context(), "a"); err != nil || info.Events != retention.DefaultEvents {
			t.Errorf("got %d retained events, %v, want the finished ones trimmed to the default", info.Events, err)
		}
	})
}

func TestAFullTopicRefusesUntilWorkersCatchUp(t *testing.T) {
	testHeld(t, orderingParallel, func(t *testing.T, w *workers) {
		accepted := 0
		for range 150 {
			if w.offer() {
				accepted++
			}
		}
		w.wantReason("a is full and refuses publishes")
		time.Sleep(2 * measurePeriod)
		if got := w.Dispatcher.Consumers().Warnings(); len(got) != 1 || !strings.Contains(got[0], "refuses publishes") {
			t.Errorf("got the warnings %q, want one about the full topic", got)
		}
		if got := w.ackAll(); accepted != 100 || got != 100 || !w.offer() {
			t.Errorf("got %d of %d accepted jobs, want 100 of 100 and room afterwards", got, accepted)
		}
		w.wantDead(0)
	})
}

func TestFailingJobsAmongWorkingOnesAreDeadLetteredBeforeTheTopicIsFull(t *testing.T) {
	testHeld(t, orderingParallel, func(t *testing.T, w *workers) {
		for _, event := range []string{"a/1", "a/2", "a/3"} {
			w.offer()
			w.failOften(event)
		}
		w.work(70)
		w.wantDead(0)
		if refused := w.work(130); refused != 0 {
			t.Errorf("got %d refusals, want none", refused)
		}
		w.wantDead(3)
		if letter := w.read("$consumer.dead.jobs")[0]; deadHeader(letter, "reason") != reasonCrowding || deadHeader(letter, "error") != errorNacked {
			t.Errorf("got the headers %v, want the reason and the job's own error", letter.Headers)
		}
	})
}

func TestALeaseADelayAndAnOrderedBackoffFillATopic(t *testing.T) {
	for _, cause := range []string{"lease", "delay", orderingOrdered} {
		testHeld(t, map[bool]string{true: orderingOrdered}[cause == orderingOrdered], func(t *testing.T, w *workers) {
			switch w.offer(); cause {
			case "lease":
				w.wantPull("a/1#1")
			case "delay":
				w.wantSettled("", pulls.OpNack, time.Hour, w.wantPull("a/1#1")...)
			default:
				w.failOften("a/1")
			}
			if refused := w.work(120); refused != 21 {
				t.Errorf("%s: got %d refusals, want 21", cause, refused)
			}
			w.wantDead(0)
		})
	}
}

// The later events are open, behind a stream, or not read yet, depending on their number.
func TestAFailingJobIsKeptUntilOverHalfOfTheLaterOnesAreFinished(t *testing.T) {
	for _, later := range []int{100, 1000} {
		testHeld(t, orderingParallel, func(t *testing.T, w *workers) {
			w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: uint64(later + 10), WhenFull: protocol.WhenFullReject})
			w.offer()
			w.failOften("a/1")
			w.publishMany("a", later)
			for range later / 100 {
				w.ack(receiptsOf(w.pull(50))...)
			}
			time.Sleep(time.Second)
			w.wantDead(0)
			w.ack(receiptsOf(w.pull(1))...)
			time.Sleep(time.Second)
			w.wantDead(1)
		})
	}
}

func TestExcludedTypesLeaveTheLagBehindAnyNumberOfWantedOnes(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testWorkers(t, 1, protocol.ConsumerSpec{Types: []string{"paid"}, Ordering: ordering, Lease: "1h"}, func(t *testing.T, w *workers) {
			wantLag := func(want uint64) {
				t.Helper()
				time.Sleep(3 * measurePeriod)
				if got, metric := w.status().Lag.Events, w.Dispatcher.Consumers().Figures()["jobs"].Backlog; got != want || metric != want {
					t.Errorf("%s: got a lag of %d and a metric of %d, want %d", ordering, got, metric, want)
				}
			}
			for range 3 {
				w.publishTyped("a", "paid", 150)
				w.publishTyped("a", "viewed", 200)
			}
			wantLag(450)
			for left := 200; left > 0; {
				r := receiptsOf(w.pull(min(left, 100)))
				w.ack(r...)
				left -= len(r)
			}
			wantLag(250)
			w.failOver()
			wantLag(250)
		})
	}
}
