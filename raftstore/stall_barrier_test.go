package raftstore

import (
	"sync/atomic"
	"testing"
	"time"
)

func (c *cluster) barrier(g *Group) {
	c.t.Helper()
	if err := g.Barrier(c.bounded()); err != nil {
		c.t.Fatal(err)
	}
}

func TestBarriersDoNotHoldUpASlowFollower(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const sync = 1500 * time.Millisecond
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		slow := c.otherThan(lead)
		defer c.delaySyncs(sync, slow)()
		for range 6 {
			c.barrier(lead.groups[1])
			time.Sleep(10 * time.Millisecond) // so that each has an append of its own
		}
		c.propose(1, "b")
		time.Sleep(3 * sync)
		if got, want := c.nodes[slow].groups[1].Applied(), lead.groups[1].Applied(); got != want {
			t.Errorf("after three syncs, the follower has applied entry %d, want %d", got, want)
		}
	})
}

func TestALeadersBarrierWaitsForItsDisk(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		g := lead.groups[1]
		defer c.delaySyncs(400*time.Millisecond, lead.id)()
		c.barrier(g)
		if got, want := g.log.Durable(g.log.Last()), g.log.Last(); got != want {
			t.Errorf("the leader has synced entry %d, want the barrier %d", got, want)
		}
	})
}

func TestAFollowersSnapshotDoesNotGetAheadOfItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		time.Sleep(5 * time.Second) // until the logs are idle
		lead := c.leader(1)
		slow := c.otherThan(lead)
		var delayed atomic.Bool
		c.disk(slow).SetHook(func(op string) error {
			if op == "sync" && !delayed.Swap(true) { // the log's sync, but not those of the snapshot
				time.Sleep(time.Second)
			}
			return nil
		})
		first := lead.groups[1].LastIndex() + 1
		for range 2 { // the second tells the follower that the first is committed
			c.barrier(lead.groups[1])
			time.Sleep(10 * time.Millisecond)
		}
		g := c.nodes[slow].groups[1]
		c.snapshot(g)
		index := g.snapshots.newest().Index
		if durable := g.log.Durable(index); index < first || durable < index {
			t.Errorf("the snapshot ends at entry %d and the synced log at %d, want both to have the barrier %d", index, durable, first)
		}
	})
}
