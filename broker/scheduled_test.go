package broker

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// delayed returns a publish that is due in a minute. Its payload is its id.
func delayed(topic, key, id string) protocol.Publish {
	return protocol.Publish{Event: protocol.Event{Topic: topic, ID: id, Data: []byte(id)}, Schedule: &protocol.Schedule{Delay: new(time.Minute), Key: key}}
}

func (f *fixture) schedule(topic, key, id string) protocol.Published {
	f.t.Helper()
	p, err := f.try(delayed(topic, key, id))
	f.check(err)
	return p
}

func (f *fixture) pendingEvents(ctx context.Context) (all []protocol.ScheduledEvent) {
	f.t.Helper()
	for q := (protocol.ScheduledQuery{Limit: 7}); ; {
		page, err := f.Broker.Scheduler().List(ctx, q)
		f.check(err)
		if all, q.After = append(all, page.Events...), page.Next; page.Next == "" {
			return all
		}
	}
}

func (f *fixture) wantPayloads(t *testing.T, topic string, want ...string) {
	t.Helper()
	var got []string
	for _, e := range eventsOf(t, f.subscribe("earliest", topic), len(want)+1) {
		got = append(got, string(e.Data))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %d events %.200s, want %d: %.200s", topic, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func TestPendingEventsAndTheirIDsFollowTheirTopicsThroughSplits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const topics = 20
		f := newFixture(t, 1)
		for i := range topics {
			f.schedule(fmt.Sprint("t.", i), "z", "before")
		}
		f.splitTo(4)
		edge, _ := newEdge(t, f)
		for i := range topics {
			if got := edge.schedule(fmt.Sprint("t.", i), "other", "before"); !got.Duplicate {
				t.Errorf("got %+v, want a duplicate", got)
			}
			edge.schedule(fmt.Sprint("t.", i), "a", "after")
		}
		if got := len(edge.pendingEvents(t.Context())); got != 2*topics {
			t.Errorf("got %d pending events, want %d", got, 2*topics)
		}
		time.Sleep(time.Minute + time.Second)
		for i := range topics {
			f.wantPayloads(t, fmt.Sprint("t.", i), "before", "after")
		}
	})
}

func TestOverdueEventsArePublishedInOrderOnceThereIsALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		want := make([]string, 2500) // several entries
		for i := range want {
			want[i] = f.schedule("a", "", fmt.Sprint(len(want)-i)).ID
		}
		f.logs[0].down.Store(true)
		time.Sleep(3 * time.Minute)
		if got := f.Broker.Scheduler().Stats()[0]; got.Events != len(want) || got.Lateness != 2*time.Minute {
			t.Errorf("got %+v, want %d events that are two minutes late", got, len(want))
		}
		if _, err := f.Broker.Scheduler().List(t.Context(), protocol.ScheduledQuery{}); protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("list: got %v, want no_leader", err)
		}
		if got := len(f.pendingEvents(AllowStale(t.Context()))); got != len(want) {
			t.Errorf("stale list: got %d events, want %d", got, len(want))
		}
		f.logs[0].down.Store(false)
		time.Sleep(2 * trimPeriod)
		f.wantPayloads(t, "a", want...)
	})
}

func TestDueEventsWaitWhileTheTimeIsProvisional(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var provisional atomic.Bool
		f := newFixtureWith(t, Options{Provisional: provisional.Load}, 1)
		provisional.Store(true)
		f.schedule("a", "", "x")
		time.Sleep(2 * time.Minute)
		if got := len(f.pendingEvents(t.Context())); got != 1 {
			t.Errorf("got %d pending events, want 1", got)
		}
		provisional.Store(false)
		time.Sleep(time.Second)
		f.wantPayloads(t, "a", "x")
	})
}

func TestAFullSetRefusesNewEventsButNotThoseOfABackup(t *testing.T) {
	f := newFixture(t, 1)
	large := delayed("a", "", "")
	large.Event.Data, large.Schedule.Delay = make([]byte, 1<<20), new(time.Hour)
	var last protocol.Published
	for range 64 {
		var err error
		last, err = f.try(large)
		f.check(err)
	}
	if _, err := f.try(delayed("b", "k", "1")); protocol.CodeOf(err) != protocol.ScheduleFull {
		t.Errorf("got %v, want schedule_full", err)
	}
	f.publish("b", "immediate")
	s := f.Broker.Scheduler()
	if n, err := s.Restore(t.Context(), []protocol.ScheduledEvent{{Event: protocol.Event{Topic: "c"}, Key: "k", Due: last.Due}}, ""); n != 1 || err != nil {
		t.Errorf("restore: got %d, %v, want 1", n, err)
	}
	if was, err := s.Cancel(t.Context(), "a", last.ScheduleKey, ""); !was || err != nil {
		t.Errorf("cancel: got %v, %v, want true", was, err)
	}
	if got := f.schedule("b", "k", "1"); got.Duplicate || got.Replaced {
		t.Errorf("got %+v, want that the refusal stored nothing", got)
	}
}

func TestARestoreKeepsNewerPendingEventsAndCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		for _, topic := range []string{"deleted", "ended", "replaced"} {
			f.schedule(topic, "k", "saved")
		}
		saved := f.pendingEvents(t.Context())
		saved = append(saved, protocol.ScheduledEvent{Event: saved[0].Event, Key: "same id", Due: saved[0].Due})
		f.schedule("replaced", "k", "newer")
		_, err := f.try(protocol.Publish{Event: protocol.Event{Topic: "ended", End: true, Data: []byte("end")}})
		f.check(err)
		for _, deletes := range []bool{true, true, false} {
			if deletes {
				f.check(f.DeleteTopic(t.Context(), "deleted"))
			}
			if n, err := f.Broker.Scheduler().Restore(t.Context(), saved, ""); n != 2 || err != nil {
				t.Errorf("got %d, %v, want 2", n, err)
			}
		}
		time.Sleep(time.Minute + time.Second)
		f.wantPayloads(t, "deleted", "saved", "saved")
		f.wantPayloads(t, "ended", "end")
		f.wantPayloads(t, "replaced", "newer")
	})
}

func TestARetriedRestorePublishesAnOverdueEventOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		saved := []protocol.ScheduledEvent{{Event: delayed("a", "", "x").Event, Key: "k", Due: time.Now()}}
		for range 2 {
			if n, err := f.Broker.Scheduler().Restore(t.Context(), saved, "request"); n != 1 || err != nil {
				t.Errorf("got %d, %v, want 1", n, err)
			}
			time.Sleep(time.Second)
		}
		f.wantPayloads(t, "a", "x")
	})
}

// BenchmarkSplitPauseWithPendingEvents is BenchmarkSplitPause for a full set of events of 100 bytes.
func BenchmarkSplitPauseWithPendingEvents(b *testing.B) {
	for range b.N {
		b.StopTimer()
		f := newFixture(b, 1)
		for i, err := 0, error(nil); err == nil; i++ {
			p := delayed(fmt.Sprint("user.", i), "", "")
			p.Event.Data = make([]byte, 100)
			_, err = f.try(p)
		}
		f.prepareSplit()
		b.StartTimer()
		f.commitSplit()
	}
}
