package broker

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

func TestAReplicaDescribesAnEventFromItsIndex(t *testing.T) {
	inHeldFixture(t, []string{"jobs"}, func(t *testing.T, f *viewFixture) {
		p, published := f.p, time.Now()
		f.publish("jobs", "first")
		time.Sleep(time.Minute)
		f.publish("jobs", "second")
		if topic, at, size := p.TopicOf(1), p.TimeOf(1), p.SizeOf(1); topic != "jobs" || at != published.UnixNano() || size != p.SizeOf(2)-1 {
			t.Errorf("got topic %q, time %d and size %d, want jobs, %d and %d", topic, at, size, published.UnixNano(), p.SizeOf(2)-1)
		}
		if got := p.OlderThan(time.Second); got != 1 {
			t.Errorf("got the events up to %d as older than a second, want 1", got)
		}
		if g, ok := p.GapAt(replica.Place{Position: 2, Topic: "jobs"}); !ok || g.From != 2 || g.To != 2 {
			t.Errorf("got the gap %+v, %v, want offset 2", g, ok)
		}
		if epoch, deferred := p.EpochOf(workers), p.DeferredUpTo(0, 2, func(string) bool { return true }); epoch != 1 || deferred != 0 {
			t.Errorf("got epoch %d and a gap that is deferred to %d, want 1 and none", epoch, deferred)
		}
	})
}

func TestABacklogIsCrowdedThenOverdueAndThenRemoved(t *testing.T) {
	inHeldFixture(t, []string{"jobs"}, func(t *testing.T, f *viewFixture) {
		policy := rejecting("jobs", 4, 0)
		policy.MaxAge = "1m"
		f.put(policy)
		f.wantStored("jobs", 4, 4)
		wantRefusing := func(what string, got map[string]replica.Crowding, want ...string) {
			t.Helper()
			if !slices.Equal(slices.Sorted(maps.Keys(got)), want) || len(got) > 0 && (!got["jobs"].Refusing || got["jobs"].Dropping) {
				t.Errorf("%s: got %+v, want %q refusing", what, got, want)
			}
		}
		time.Sleep(10 * time.Second)
		wantRefusing("crowded", f.p.CrowdedTopics(), "jobs")
		wantRefusing("overdue before max_age", f.p.OverdueTopics())
		time.Sleep(time.Minute)
		wantRefusing("overdue after max_age", f.p.OverdueTopics(), "jobs")

		first := replica.Place{Position: 1, Topic: "jobs"}
		f.p.NoteDeadLettered(workers, first)
		time.Sleep(10 * time.Second)
		if got := f.p.TakeRemoved(); !slices.Equal(got, []replica.Place{first}) {
			t.Errorf("got %v removed, want %v", got, first)
		}
		if r, err := f.p.ReadExpired(1); err != nil || r == nil || r.Offset != 1 {
			t.Errorf("got %+v, %v, want the removed event", r, err)
		}
	})
}
