package raftstore

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestARemovalLeavesNoQuorumThatHasMissedTheLeadersPromotion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, founders := newCluster(t, 3, nil), []string{"node-1", "node-2"}
		for _, id := range founders {
			c.open(id, 1, founders)
		}
		joiner, first, lagging := c.open("node-3", 1, nil), c.leader(1), founders[0]
		if first.id == lagging {
			lagging = founders[1]
		}
		g := first.groups[1]
		if err := g.AddLearner(c.bounded(), "node-3"); err != nil {
			t.Fatal(err)
		}
		c.stop(lagging)
		if err := errors.Join(g.Promote(c.bounded(), "node-3"), g.TransferLeadership(c.bounded(), "node-3")); err != nil {
			t.Fatal(err)
		}
		c.propose(1, "before")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if joiner.Remove(ctx, first.id) == nil {
			t.Fatal("the removal succeeded without a quorum")
		}
		c.start(lagging)
		c.open(lagging, 1, nil)
		if err := c.leader(1).groups[1].Remove(c.bounded(), first.id); err != nil {
			t.Errorf("with all replicas up: %v", err)
		}
	})
}

// A learner is promoted by its progress, and an idle group has no further entry for it to acknowledge.
func TestAnInstalledSnapshotCountsAsProgress(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 2, func(o *Options) { o.TransferRate = 1 << 20 })
		g := c.open("node-1", 1, []string{"node-1"})
		c.open("node-2", 1, nil)
		const size = 10 << 20
		segment := filepath.Join(t.TempDir(), "segment")
		err := os.WriteFile(segment, make([]byte, size), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		leader := c.nodes["node-1"].machines[1]
		leader.attach = []Attachment{{Name: "segment", Path: segment, Size: size}}
		c.propose(1, "first")
		c.snapshot(g)
		covered := g.LastIndex()
		c.propose(1, "second")
		err = errors.Join(g.log.DeleteRange(0, covered), g.AddLearner(c.bounded(), "node-2"))
		if err != nil {
			t.Fatal(err)
		}

		// The leader then forgets the term at which the first snapshot ends, so it sends the second too.
		time.Sleep(3 * time.Second)
		c.snapshot(g)
		if got := g.Progress()["node-2"].Acked; got != 0 {
			t.Errorf("during the transfer, the learner has acknowledged entry %d", got)
		}
		time.Sleep(time.Minute)
		c.nodes["node-2"].machines[1].wait(t, 2)
		if got, want := g.Progress()["node-2"].Acked, g.LastIndex(); got != want {
			t.Errorf("the learner has acknowledged entry %d, want %d", got, want)
		}
	})
}
