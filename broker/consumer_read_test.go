package broker

import (
	"slices"
	"testing"
	"time"
)

// The server reads a replica directly, so only these tests cover the released functions that forward to it.

func TestTheExpiryViewDescribesAnEvent(t *testing.T) {
	inHeldFixture(t, []string{"jobs"}, func(t *testing.T, f *viewFixture) {
		p, published := f.Partition(0), time.Now()
		x := ExpiryOf(p)
		f.publish("jobs", "first")
		time.Sleep(time.Minute)
		f.publish("jobs", "second")
		if topic, at, size := x.TopicOf(1), x.TimeOf(1), x.SizeOf(1); topic != "jobs" || at != published.UnixNano() || size != x.SizeOf(2)-1 {
			t.Errorf("got topic %q, time %d and size %d, want jobs, %d and %d", topic, at, size, published.UnixNano(), x.SizeOf(2)-1)
		}
		if got := x.OlderThan(time.Second); got != 1 {
			t.Errorf("got the events up to %d as older than a second, want 1", got)
		}
		if g, ok := x.GapAt(Place{2, "jobs"}); !ok || g.From != 2 || g.To != 2 {
			t.Errorf("got the gap %+v, %v, want offset 2", g, ok)
		}
		if short, nearlyFull := x.Pressure(); !x.Holds() || !x.Trims() || short || nearlyFull {
			t.Errorf("got holds %v, trims %v, short %v and nearly full %v, want only the first two", x.Holds(), x.Trims(), short, nearlyFull)
		}
		if epoch, deferred := EpochOf(p, workers), DeferredUpTo(p, 0, 2, func(string) bool { return true }); epoch != 1 || deferred != 0 {
			t.Errorf("got epoch %d and a gap that is deferred to %d, want 1 and none", epoch, deferred)
		}
	})
}

func TestTheExpiryViewFollowsABacklogUntilItIsRemoved(t *testing.T) {
	inHeldFixture(t, []string{"jobs"}, func(t *testing.T, f *viewFixture) {
		policy := rejecting("jobs", 4, 0)
		policy.MaxAge = "1m"
		f.put(policy)
		f.wantStored("jobs", 4, 4)
		x := ExpiryOf(f.Partition(0))
		wantRefusing := func(what string, list func() (refusing, dropping []string), want ...string) {
			t.Helper()
			if refusing, dropping := list(); !slices.Equal(refusing, want) || len(dropping) > 0 {
				t.Errorf("%s: got %q refusing and %q dropping, want %q refusing", what, refusing, dropping, want)
			}
		}
		time.Sleep(10 * time.Second)
		wantRefusing("crowded", x.CrowdedTopics, "jobs")
		wantRefusing("overdue before max_age", x.OverdueTopics)
		time.Sleep(time.Minute)
		wantRefusing("overdue after max_age", x.OverdueTopics, "jobs")

		x.NoteDeadLettered(workers, Place{1, "jobs"})
		time.Sleep(10 * time.Second)
		if got, want := x.TakeRemoved(), []Place{{1, "jobs"}}; !slices.Equal(got, want) {
			t.Errorf("got %v removed, want %v", got, want)
		}
		if r, err := x.Read(1); err != nil || r == nil || r.Offset != 1 {
			t.Errorf("got %+v, %v, want the removed event", r, err)
		}
	})
}
