package raftstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// newWaitingCrowd returns two groups on a node that may rebuild neither. Group 0 has a snapshot, and so many segments of
// entries after it. Each segment has more than a running group would copy.
func newWaitingCrowd(t *testing.T, segments int) (c *crowd, entries int) {
	c = newCrowd(t, 0)
	opts := c.opts
	c.opts = func(o *Options) {
		opts(o)
		o.SnapshotBytes = 4 * o.SegmentBytes * trailingPart
		o.Rebuild = func(error) error { return nil }
		o.Replaceable = func(uint16) bool { return false }
	}
	c.restart(0, 1)
	c.propose(0, "covered")
	c.snapshot(c.node.groups[0])
	c.fill(segments, 0, 0)
	return c, len(c.node.machines[0].all())
}

func (c *crowd) restart(open ...uint16) {
	c.stop(c.node.id)
	c.start(c.node.id)
	for _, id := range open {
		c.openAll(id)
	}
}

// turnOver has group 1 write so many segments, and need none of them.
func (c *crowd) turnOver(segments int) {
	for range segments / 4 {
		c.fill(4, 1, 1)
		c.snapshot(c.node.groups[1])
		time.Sleep(keepEvery)
	}
}

// waysToWait stop group 0 for damage outside the log, and return how to undo that.
var waysToWait = map[string]func(*crowd) (undo func()){
	"closed": func(c *crowd) func() {
		states, _ := filepath.Glob(filepath.Join(c.node.store.groupPath(0), "*"+stateSuffix)) // the pattern is valid
		rename := func(from, to string) {
			err := os.Rename(from, to)
			if err != nil {
				c.t.Fatal(err)
			}
		}
		away := filepath.Join(c.node.dir, "away")
		rename(states[0], away)
		c.restart(1)
		_, err := c.node.store.OpenGroup(0, newEcho(), nil)
		if _, kept := errors.AsType[*KeptError](err); !kept {
			c.t.Fatalf("got %v, want the group to wait", err)
		}
		return func() { rename(away, states[0]) }
	},
	"quarantined": func(c *crowd) func() {
		c.node.groups[0].Quarantine(ErrDamaged)
		return func() {}
	},
}

func TestAWaitingGroupKeepsItsEntriesWithoutPinningTheLog(t *testing.T) {
	for name, wait := range waysToWait {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c, entries := newWaitingCrowd(t, 3)
				undo := wait(c)
				c.turnOver(3 * crowdedAbove)
				c.wantRest(crowdedAbove)
				undo()
				c.restart(0)
				c.node.machines[0].wait(t, entries)
			})
		})
	}
}

func TestAWaitingGroupDoesNotHoldUpAnErasure(t *testing.T) {
	for name, wait := range waysToWait {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c, entries := newWaitingCrowd(t, 3)
				undo := wait(c)
				time.Sleep(keepEvery / 2) // apart from any look at the requests
				asked := time.Now()
				c.node.store.Erase()
				time.Sleep(time.Minute)
				if c.node.store.ErasedBefore().Before(asked) {
					t.Error("the erasure has not finished")
				}
				undo()
				c.restart(0)
				c.node.machines[0].wait(t, entries)
			})
		})
	}
}

func TestALargeWaitingGroupIsCopiedOnlyWhenThatGainsSpace(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const own = 12
		c, _ := newWaitingCrowd(t, own)
		waysToWait["quarantined"](c)
		oldest, _ := c.node.store.wal.Oldest()
		c.turnOver(own)
		c.wantRest(3 * own)
		if now, _ := c.node.store.wal.Oldest(); now != oldest {
			t.Error("entries that fill half the log were copied")
		}
		c.turnOver(6 * own)
		c.wantRest(5 * own)
	})
}

func TestAGroupThatOpensAfterAllIsNoLongerCopied(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, _ := newWaitingCrowd(t, 3)
		undo := waysToWait["closed"](c)
		undo()
		c.openAll(0)
		c.propose(0, "applied")
		c.turnOver(2 * crowdedAbove)
		if got := c.node.groups[0].log.Uncovered(); got != 0 {
			t.Errorf("%d bytes are in no snapshot, want a snapshot instead of copies", got)
		}
	})
}
