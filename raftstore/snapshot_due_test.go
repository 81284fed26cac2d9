package raftstore

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const dueBytes = 4 << 10

// reluctant has a state of a fixed size, and postpones snapshots on demand.
type reluctant struct {
	*echo
	stateBytes int
	postpones  atomic.Bool
	taken      atomic.Int32
}

func (r *reluctant) PostponesSnapshot() bool { return r.postpones.Load() }

func (r *reluctant) Snapshot() (Snapshot, error) {
	r.taken.Add(1)
	return echoSnapshot{state: make([]byte, r.stateBytes)}, nil
}

// openReluctant returns the only replica of a group that takes a snapshot after dueBytes of log.
func openReluctant(t *testing.T, stateBytes int) (*cluster, *Group, *reluctant) {
	c := newCluster(t, 1, func(o *Options) { o.SnapshotBytes = dueBytes })
	n, sm := c.nodes[c.ids()[0]], &reluctant{echo: newEcho(), stateBytes: stateBytes}
	g, err := n.store.OpenGroup(1, sm, c.ids())
	if err != nil {
		t.Fatal(err)
	}
	n.groups[1], n.machines[1] = g, sm.echo
	return c, g, sm
}

// wantAfter logs some bytes, and checks how many snapshots there have been in all.
func (r *reluctant) wantAfter(c *cluster, bytes int, want int32) {
	c.t.Helper()
	c.propose(1, strings.Repeat("x", bytes))
	time.Sleep(3 * keepEvery)
	if got := r.taken.Load(); got != want {
		c.t.Fatalf("after %d more bytes of log: got %d snapshots, want %d", bytes, got, want)
	}
}

func TestALargeStateWaitsForTwiceItsSizeOfLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const state = 3 * dueBytes
		c, _, sm := openReluctant(t, state)
		sm.wantAfter(c, dueBytes/2, 0)
		sm.wantAfter(c, dueBytes/2, 1)
		sm.wantAfter(c, 2*state-dueBytes/2, 1)
		sm.wantAfter(c, dueBytes/2, 2)
	})
}

func TestOnlyRoutineSnapshotsArePostponed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, g, sm := openReluctant(t, 1)
		sm.postpones.Store(true)
		sm.wantAfter(c, 2*dueBytes, 0)
		sm.postpones.Store(false)
		sm.wantAfter(c, 1, 1)

		sm.postpones.Store(true)
		g.wantsSnapshot.Store(true)
		sm.wantAfter(c, 1, 2)
	})
}
