package raftstore

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

// delaySyncs makes each sync of some nodes take a while, until restore is called.
func (c *cluster) delaySyncs(d time.Duration, ids ...string) (restore func()) {
	// Right after an election, a follower may still be storing the term, or the leader be prompting it with barriers.
	time.Sleep(resumeEntries * (resumeWait + resumePause))
	var restored atomic.Bool
	for _, id := range ids {
		c.disk(id).SetHook(func(op string) error {
			for left := d; op == "sync" && left > 0 && !restored.Load(); left -= 100 * time.Millisecond {
				time.Sleep(min(left, 100*time.Millisecond))
			}
			return nil
		})
	}
	return func() { restored.Store(true) }
}

// awaitCommit returns the node that first commits an entry, and gives up after a limit.
func (c *cluster) awaitCommit(group uint16, limit time.Duration) *testNode {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	for sleep.For(ctx, 10*time.Millisecond) {
		for _, n := range c.nodes {
			if g := n.groups[group]; n.store != nil && g.IsLeader() {
				if _, err := g.Propose(ctx, []byte("x")); err == nil {
					return n
				}
			}
		}
	}
	c.t.Fatalf("no entry was committed within %v", limit)
	return nil
}

func TestSlowDisksElectALeader(t *testing.T) {
	for _, sync := range []time.Duration{20 * time.Millisecond, 30 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond, 400 * time.Millisecond, 700 * time.Millisecond, 1500 * time.Millisecond} {
		for _, slow := range []int{1, 2} {
			t.Run(fmt.Sprintf("%d with syncs of %v", slow, sync), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) {
					c := memoryCluster(t)
					c.openAll(1)
					c.propose(1, "a")
					lead := c.leader(1)
					var survivors []string
					for _, id := range c.ids() {
						if id != lead.id {
							survivors = append(survivors, id)
						}
					}
					defer c.delaySyncs(sync, survivors[:slow]...)()
					c.awaitCommit(1, hang)
					c.stop(lead.id)
					c.awaitCommit(1, time.Second+20*sync)
				})
			})
		}
	}
}

func TestABarrierOnSlowDisksKeepsTheLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		g := c.leader(1).groups[1]
		term := g.Term()
		defer c.delaySyncs(1500*time.Millisecond, c.ids()...)()
		for range 5 {
			if err := g.Barrier(c.bounded()); err != nil || g.Term() != term {
				t.Fatalf("got %v in term %d, want term %d", err, g.Term(), term)
			}
		}
	})
}

func TestALeaderWithAHungDiskStaysOnlyWhileItIsKept(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		lead := c.leader(1)
		g := lead.groups[1]
		defer c.delaySyncs(time.Hour, lead.id)()
		g.KeepLeading(10 * time.Second)
		go func() { _, _ = g.Propose(t.Context(), []byte("hangs")) }()
		if time.Sleep(10 * time.Second); !g.IsLeader() {
			t.Error("it stepped down while it was kept")
		}
		if time.Sleep(5 * time.Second); g.IsLeader() {
			t.Error("it still leads")
		}
	})
}
