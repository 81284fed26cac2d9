package raftstore

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// crowdedAbove is the number of segments above which a store frees the oldest one.
const crowdedAbove = 16

// crowd is one node with several groups, whose syncs are counted.
type crowd struct {
	*cluster
	node  *testNode
	syncs atomic.Int64
}

func newCrowd(t *testing.T, groups uint16) *crowd {
	c := new(crowd)
	c.cluster = newCluster(t, 1, func(o *Options) {
		o.SegmentBytes = 64 << 10
		o.Synced = func(time.Duration) { c.syncs.Add(1) }
	})
	c.node = c.nodes[c.ids()[0]]
	for id := range groups {
		c.openAll(id)
	}
	return c
}

// fill logs about so many segments, spread evenly over the groups from first to last.
func (c *crowd) fill(segments int, first, last uint16) {
	c.t.Helper()
	const size = 4 << 10
	for i := range segments * int(c.node.store.opts.SegmentBytes) / size {
		c.propose(first+uint16(i)%(last-first+1), strings.Repeat("x", size))
	}
}

// wantRest checks that the idle log stops writing, with at most so many segments.
func (c *crowd) wantRest(segments int) {
	c.t.Helper()
	time.Sleep(30 * keepEvery)
	before := c.syncs.Load()
	time.Sleep(5 * keepEvery)
	if got := c.syncs.Load() - before; got != 0 {
		c.t.Errorf("the idle log synced %d times, want 0", got)
	}
	if got := c.node.store.Stats().Segments; got > segments {
		c.t.Errorf("the idle log has %d segments, want at most %d", got, segments)
	}
}

func TestALogOfEvenlyLoadedGroupsComesToRest(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCrowd(t, 5)
		c.propose(0, "quiet")
		c.fill(crowdedAbove+2, 1, 4)
		c.wantRest(crowdedAbove)
		if c.node.groups[0].snapshots.newest() != nil {
			t.Error("the quiet group took a snapshot, want its entries copied")
		}
	})
}

func TestALargeLastEntryDoesNotPinTheLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCrowd(t, 2)
		c.propose(0, strings.Repeat("x", MaxEntryBytes))
		for range 4 {
			c.fill(crowdedAbove/2, 1, 1)
			c.snapshot(c.node.groups[1])
		}
		c.wantRest(crowdedAbove)
	})
}

func TestAGroupThatCannotTakeASnapshotDoesNotPinTheLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCrowd(t, 2)
		c.fill(2, 0, 0)
		want := len(c.node.machines[0].all())
		c.stop(c.node.id)
		c.start(c.node.id)
		c.openAll(1) // and group 0 stays closed
		for range 4 {
			c.fill(crowdedAbove/2, 1, 1)
			c.snapshot(c.node.groups[1])
		}
		c.wantRest(crowdedAbove)
		c.openAll(0)
		c.node.machines[0].wait(t, want)
	})
}

// slowMachine takes a second for each batch of entries.
type slowMachine struct{ stateless }

func (m slowMachine) Apply(entries []Entry) []any {
	time.Sleep(time.Second)
	return m.stateless.Apply(entries)
}

func TestASnapshotDuringAReplayIsNotAnIdleGroupsLast(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.SegmentBytes = 2 << 20 })
		n := c.nodes["node-1"]
		c.openAll(0)
		c.leader(0)
		for range 400 { // each segment has too much to copy
			_, err := n.groups[0].Propose(t.Context(), make([]byte, 16<<10))
			if err != nil {
				t.Fatal(err)
			}
		}
		c.stop(n.id)
		c.start(n.id)
		_, err := n.store.OpenGroup(0, slowMachine{stateless{newEcho()}}, nil)
		if err != nil {
			t.Fatal(err)
		}

		n.store.Shrink()
		time.Sleep(2 * shrinkPatience)
		n.store.Erase()
		time.Sleep(time.Minute)

		if got := n.store.Stats().Segments; got != 1 {
			t.Errorf("the log has %d segments after an erasure, want 1", got)
		}
	})
}
