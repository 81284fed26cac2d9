package raftstore

import (
	"testing"
	"time"
)

func TestALeaderThatStandsAsideIsReplacedAndTakesNothingBack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.openAll(1)
		c.propose(1, "a")
		former := c.leader(1)
		former.groups[1].StandAside(time.Minute)
		// No follower gets this entry, so the former leader has the newest log.
		if _, err := former.groups[1].Propose(c.bounded(), []byte("b")); err == nil {
			t.Fatal("got a commit from a leader that stands aside")
		}
		successor := c.leader(1)
		if successor == former {
			t.Fatal("the replica that stands aside was elected again")
		}
		c.propose(1, "c")
		former.machines[1].wait(t, 2)
		if err := successor.groups[1].TransferLeadership(c.bounded(), former.id); err == nil || former.groups[1].IsLeader() {
			t.Errorf("a transfer to the replica that stands aside: got %v, want a refusal", err)
		}
	})
}

func TestAReplicaThatStoodAsideLeadsAgainIfNoOtherCan(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.openAll(1)
		c.propose(1, "a")
		former := c.leader(1)
		c.stop(c.otherThan(former))
		former.groups[1].StandAside(3 * time.Second)
		if _, err := former.groups[1].Propose(c.bounded(), []byte("b")); err == nil {
			t.Fatal("got a commit from a leader that stands aside")
		}
		if c.leader(1) != former {
			t.Error("a replica that lacks an entry was elected")
		}
		c.propose(1, "c")
	})
}
