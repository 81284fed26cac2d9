package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// listed returns events as "TOPIC/OFFSET STATE#ATTEMPTS WORKER ERROR".
func (w *workers) listed(state string, limit int) (list []string) {
	w.t.Helper()
	found, err := w.edge.Events(w.t.Context(), "jobs", state, limit)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, e := range found.Events {
		if e.LeaseEnds.IsZero() == (e.State == protocol.EventLeased) || e.NextAttempt.IsZero() == (e.State == protocol.EventRetrying) {
			w.t.Errorf("%+v has the times of another state", e)
		}
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s/%d %s#%d %s %s", e.Topic, e.Offset, e.State, e.Attempts, e.Worker, e.LastError)))
	}
	return list
}

func (w *workers) wantRetried(topic string, offset uint64, want int) {
	w.t.Helper()
	if got, err := w.edge.Retry(w.t.Context(), "jobs", protocol.ConsumerRetry{Topic: topic, Offset: offset}); err != nil || got.Retried != want {
		w.t.Fatalf("retry of %q at %d: got %+v, %v, want %d", topic, offset, got, err, want)
	}
}

func (w *workers) publishTyped(topic, kind string, n int) {
	w.t.Helper()
	for _, r := range w.broker.PublishBatch(w.t.Context(), slices.Repeat([]protocol.Publish{{Event: protocol.Event{Topic: topic, Type: kind}}}, n)) {
		if r.Err != nil {
			w.t.Fatal(r.Err)
		}
	}
}

func TestUnfinishedEventsAreListedWithTheirWorkersAndErrors(t *testing.T) {
	testWorkers(t, 4, protocol.ConsumerSpec{Ordering: orderingOrdered}, func(t *testing.T, w *workers) {
		w.publishMany("failing", 2)
		if _, err := w.edge.Nack(t.Context(), "jobs", w.wantPull("failing/1#1"), time.Hour, false, "declined"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		w.publish("hung", "x")
		if _, _, err := w.edge.Pull(t.Context(), "jobs", "w1", 1, 0, 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		w.publish("new", "x")
		all := []string{"failing/1 retrying#1  declined", "failing/2 ready#0", "hung/1 leased#1 w1", "new/1 ready#0"}
		wantStrings(t, "all", w.listed("", 0), all)
		wantStrings(t, "the oldest", w.listed("", 3), all[:3])
		wantStrings(t, "retrying", w.listed(protocol.EventRetrying, 0), all[:1])
		wantStrings(t, "leased", w.listed(protocol.EventLeased, 1), all[2:3])
		wantStrings(t, "ready", w.listed(protocol.EventReady, 0), []string{all[1], all[3]})
		w.failOver()
		wantStrings(t, "after a failover", w.listed("", 0), []string{"failing/1 retrying#1", all[1], "hung/1 leased#1", all[3]})
		if _, err := w.edge.Events(t.Context(), "jobs", "dead", 0); protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("got %v for an unknown state, want bad_request", err)
		}
	})
}

func TestAListingReachesBeyondTheReadAhead(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("a", 300)
		w.publishToEach("b.", 800, "x")
		w.ack(receiptsOf(w.pull(10))...)
		got := w.listed(protocol.EventReady, 1000)
		if len(slices.Compact(got)) != 1000 || got[0] != "a/11 ready#0" || got[289] != "a/300 ready#0" {
			t.Errorf("got %d distinct events beginning with %q, want 1,000 from a/11", len(got), got[:1])
		}
	})
}

func TestARetryEndsTheWaitsThatItSelects(t *testing.T) {
	testWorkers(t, 4, forAnHour, func(t *testing.T, w *workers) {
		w.publishMany("a", 3)
		w.publishMany("b", 2)
		w.nackAll(time.Hour)
		w.failOver()
		w.wantRetried("a", 9, 0)
		w.wantRetried("a", 2, 1)
		w.failOver()
		w.wantSettled("", pulls.OpDead, 0, w.wantPull("a/2#2")...)
		if _, err := w.edge.Redeliver(t.Context(), "jobs", ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		w.nackAll(time.Hour)
		w.wantRetried("a", 0, 3)
		w.wantPull("a/1#2", "a/2#2", "a/3#2")
		w.wantRetried("", 0, 2)
		w.wantPull("b/1#2", "b/2#2")
		if _, err := w.edge.Retry(t.Context(), "jobs", protocol.ConsumerRetry{Offset: 1}); protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("got %v for an offset without a topic, want bad_request", err)
		}
	})
}

func TestAPatchKeepsProgressLeasesAndDeadLetters(t *testing.T) {
	testWorkers(t, 2, protocol.ConsumerSpec{Topics: []string{"a"}, Lease: "1h", MaxAttempts: 5}, func(t *testing.T, w *workers) {
		w.publishMany("a", 3)
		r := w.wantPull("a/1#1", "a/2#1", "a/3#1")
		w.ack(r[0])
		w.wantSettled("", pulls.OpDead, 0, r[1])
		var guarded []string
		refusing := w.edge.Guard(t.Context(), func(topics []string) error {
			guarded = topics
			return protocol.Forbidden.Errorf("no")
		})
		p := protocol.ConsumerPatch{Topics: &[]string{"b"}, Types: &[]string{"t"}, Lease: new("1m")}
		if _, err := w.edge.Patch(refusing, "jobs", p); protocol.CodeOf(err) != protocol.Forbidden || !slices.Equal(guarded, *p.Topics) {
			t.Errorf("got %v after a check of %q, want the guard's refusal of the new topics", err, guarded)
		}
		for _, bad := range []protocol.ConsumerPatch{{Topics: &[]string{}}, {Lease: new("13h")}, {MaxAttempts: new(-1)}} {
			if _, err := w.edge.Patch(t.Context(), "jobs", bad); protocol.CodeOf(err).Status() != 400 {
				t.Errorf("%+v: got %v, want status 400", bad, err)
			}
		}
		if v, err := w.edge.Patch(t.Context(), "jobs", p); err != nil || v.Lease != "1m" || v.MaxAttempts != 5 || v.Leased != 1 || v.DeadLetters != 1 {
			t.Fatalf("got %+v, %v, want the new lease and the old state", v, err)
		}
		w.publishTyped("a", "t", 1)
		w.publishTyped("b", "other", 1)
		w.publishTyped("b", "t", 1)
		w.wantPull("b/2#1")
		w.ack(r[2])
	})
}

func TestErasedDeadLettersAreNeitherListedNorRedelivered(t *testing.T) {
	testWorkers(t, 1, forAnHour, func(t *testing.T, w *workers) {
		bury := func(name string) {
			w.publish("a", "x")
			w.wantSettled("", pulls.OpDead, 0, w.wantPull(name)...)
		}
		redeliver := func() {
			if _, err := w.edge.Redeliver(t.Context(), "jobs", ""); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		bury("a/1#1")
		bury("a/2#1")
		for range 2 {
			if err := w.edge.EraseDeadLetters(t.Context(), "jobs"); err != nil {
				t.Fatal(err)
			}
		}
		w.wantDead(0)
		bury("a/3#1")
		b, err := w.edge.DeadLetters(t.Context(), "jobs", "", 10, func(string) bool { return true })
		if err != nil || len(b.Items) != 1 || b.Items[0].Event == nil {
			t.Errorf("got %+v, %v, want only the new dead letter", b.Items, err)
		}
		redeliver()
		if got := w.pull(100); len(got.Events) != 1 || got.Events[0].Offset != 3 || got.Gaps != nil {
			t.Errorf("got %+v, want offset 3 and no gap", got)
		}
	})
}

func TestExcludedTypesLeaveTheLagWithoutAPull(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Types: []string{"paid"}}, func(t *testing.T, w *workers) {
		for range 9 {
			w.publishTyped("a", "viewed", 1000)
			w.publishTyped("a", "paid", 1)
		}
		time.Sleep(2 * time.Second)
		if v := w.status(); v.Lag.Events != 9 {
			t.Errorf("got a lag of %d, want 9", v.Lag.Events)
		}
		w.publishTyped("b", "paid", 500)
		time.Sleep(2 * time.Second)
		if got := w.ackAll(); got != 509 {
			t.Errorf("got %d events, want 509", got)
		}
	})
}

// A pull begins with a peek, and takes nothing while the reader filters. So the peek alone must stop the filtering.
func TestFilteringLeavesTheReaderToAWorkerThatAsks(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Types: []string{"paid"}}, func(t *testing.T, w *workers) {
		hook, err := w.Dispatcher.Consumers().findCurrent(t.Context(), "jobs")
		if err != nil {
			t.Fatal(err)
		}
		w.engine.Probe().Peek(&pulls.Call{ID: hook.ID})
		w.publishTyped("a", "viewed", 100)
		for range 6 {
			time.Sleep(500 * time.Millisecond)
			if ready := w.engine.Probe().Peek(&pulls.Call{ID: hook.ID}).Ready[0]; ready <= 0 {
				t.Fatalf("got %d ready events, want them left for the pull", ready)
			}
		}
		time.Sleep(3 * time.Second)
		if v := w.status(); v.Lag.Events != 0 {
			t.Errorf("got a lag of %d after the worker has left, want 0", v.Lag.Events)
		}
	})
}

func TestABacklogThatNobodyPullsIsReported(t *testing.T) {
	testWorkers(t, 2, forAnHour, func(t *testing.T, w *workers) {
		w.put("idle", protocol.ConsumerSpec{Topics: []string{"b"}})
		w.publishMany("a", 2)
		time.Sleep(unpulledAfter - time.Second)
		w.wantReason("")
		time.Sleep(2 * time.Second)
		w.wantReason("no worker is pulling")
		r := w.wantPull("a/1#1", "a/2#1")
		w.wantSettled("", pulls.OpDead, 0, r[0])
		time.Sleep(time.Minute)
		w.wantReason("")
		got, want := w.Dispatcher.Consumers().Figures(), ConsumerFigures{Backlog: 1, Oldest: unpulledAfter + 61*time.Second, Leases: 1, Dead: 1}
		if got["jobs"] != want || len(got) != 2 || got["idle"] != (ConsumerFigures{}) {
			t.Errorf("got %+v, want %+v for jobs and zeros for idle", got, want)
		}
		w.wantSettled("", pulls.OpNack, time.Hour, r[1])
		w.wantReason("")
	})
}
