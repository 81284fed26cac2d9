package broker

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAConditionalDeletionSparesLaterEvents(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*fixture, *sync.WaitGroup)
		want      []string
	}{
		"stored": {func(f *fixture, _ *sync.WaitGroup) { f.publish("a", "2") }, []string{"1", "2"}},
		"under way": {func(f *fixture, publishing *sync.WaitGroup) {
			f.logs[0].slowOnce.Store(true)
			publishing.Go(func() { f.publish("a", "2") })
			time.Sleep(time.Second / 2)
		}, []string{"1", "2"}},
		"of another epoch": {func(f *fixture, _ *sync.WaitGroup) {
			f.check(f.DeleteTopic(f.t.Context(), "a"))
			f.publish("a", "new")
		}, []string{"new"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 1)
				edge, _ := newEdge(t, f)
				f.publish("a", "1")
				var publishing sync.WaitGroup
				err := edge.Broker.DeleteIf(t.Context(), "a", func() (bool, error) {
					c.meanwhile(f, &publishing)
					return true, nil
				})
				if publishing.Wait(); protocol.CodeOf(err) != protocol.Conflict {
					t.Errorf("got %v, want %s", err, protocol.Conflict)
				}
				f.want(f.subscribe("earliest", "a"), c.want...)
			})
		})
	}
}

func TestAConditionalDeletionDoesWhatItsCallerDecides(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "1")
	deleteIf := func(unwanted bool) error {
		return f.Broker.DeleteIf(t.Context(), "a", func() (bool, error) { return unwanted, nil })
	}
	f.check(deleteIf(false))
	f.want(f.subscribe("earliest", "a"), "1")
	f.check(deleteIf(true))
	if err := deleteIf(true); protocol.CodeOf(err) != protocol.NoSuchTopic {
		t.Errorf("got %v after the deletion, want %s", err, protocol.NoSuchTopic)
	}
}

func TestAConditionalDeletionOutlastsLostAnswers(t *testing.T) {
	for lost := range int32(4) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, 1)
			edge, peers := newEdge(t, f)
			f.publish("a", "1")
			peers.deaf.Store(lost)
			f.check(edge.Broker.DeleteIf(t.Context(), "a", func() (bool, error) { return true, nil }))
			f.want(f.subscribe("earliest", "a"))
		})
	}
}

// stuckFollower knows its leader, and applies nothing.
type stuckFollower struct{ *memoryLog }

func (stuckFollower) Leader() (string, bool) { return "self", true }

func TestAConditionalDeletionNeedsNoCurrentReplicaOnItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		behind, _ := newEdge(t, f)
		follower := &memoryLog{partition: behind.ensureReplica(0)}
		follower.down.Store(true)
		behind.OpenPartition(0, stuckFollower{follower})
		f.publish("a", "1")
		f.check(behind.Broker.DeleteIf(t.Context(), "a", func() (bool, error) { return true, nil }))
		f.want(f.subscribe("earliest", "a"))
	})
}

func TestAConditionalDeletionFailsOnANodeThatHasNotJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := newNode(t, Options{Self: "new"}).Broker.DeleteIf(t.Context(), "a", func() (bool, error) { return true, nil })
		if protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("got %v, want %s", err, protocol.NoLeader)
		}
	})
}
