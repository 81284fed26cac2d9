package raftstore

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

const (
	smallFollower   = "node-3"
	smallInboxBytes = 12 << 20
)

func newClusterWithSmallFollower(t *testing.T, frugalLeaders bool) *cluster {
	return newCluster(t, 3, func(o *Options) {
		o.Frugal, o.SegmentBytes, o.SnapshotBytes = frugalLeaders, 16<<20, 1<<30
		if o.NodeID == smallFollower {
			o.Frugal, o.InboxBytes = true, smallInboxBytes
		}
	})
}

// openWithSlowFollower returns a new group's leader, and its replica on the small follower.
func openWithSlowFollower(t *testing.T, c *cluster, id uint16) (lead, slow *Group) {
	c.open("node-1", id, c.ids())
	c.open("node-2", id, c.ids())
	lead = c.leader(id).groups[id]
	slow, err := c.nodes[smallFollower].store.OpenGroup(id, slowMachine{stateless{newEcho()}}, c.ids())
	if err != nil {
		t.Fatal(err)
	}
	c.propose(id, "warm")
	return lead, slow
}

func proposeLargeBurst(t *testing.T, leads ...*Group) {
	var wg sync.WaitGroup
	for _, lead := range leads {
		for range maxAppendEntries {
			wg.Go(func() {
				_, err := lead.Propose(t.Context(), make([]byte, 1<<20))
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
}

// peakInbox returns the most bytes that the small follower has queued during bursts of large entries, which it must all apply.
func peakInbox(t *testing.T, c *cluster, groups uint16, bursts int) (peak int64) {
	leads, followers := make([]*Group, groups), make([]*Group, groups)
	for i := range groups {
		leads[i], followers[i] = openWithSlowFollower(t, c, 1+i)
	}
	time.Sleep(5 * time.Second)
	for range bursts {
		proposeLargeBurst(t, leads...)
	}
	began := time.Now()
	for i, slow := range followers {
		for ; slow.Applied() < leads[i].Applied(); time.Sleep(10 * time.Millisecond) {
			queued, _ := slow.store.accepted()
			peak = max(peak, queued)
			if time.Since(began) > 2*time.Minute {
				t.Fatalf("the follower has applied %d of %d entries", slow.Applied(), leads[i].Applied())
			}
		}
	}
	return peak
}

func TestASmallFollowerQueuesLittleForAllItsGroups(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	const twoAppends = 2 * maxAppendEntries << 20 // one from each leader
	for _, c := range []struct {
		frugalLeaders bool
		groups        uint16
		bursts        int
		most          int64
	}{
		{groups: 1, bursts: 6, most: smallInboxBytes + twoAppends},
		{groups: 6, bursts: 3, most: smallInboxBytes + twoAppends},
		{frugalLeaders: true, groups: 1, bursts: 6, most: smallInboxBytes}, // so its connection never waits
	} {
		t.Run(fmt.Sprintf("groups=%d,frugal=%t", c.groups, c.frugalLeaders), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				peak := peakInbox(t, newClusterWithSmallFollower(t, c.frugalLeaders), c.groups, c.bursts)
				if peak == 0 || peak > c.most {
					t.Errorf("got up to %d bytes queued, want some, and at most %d", peak, c.most)
				}
			})
		})
	}
}

func TestOnlyAGroupWithQueuedEntriesSharesTheFollowersBacklog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newClusterWithSmallFollower(t, false)
		_, lagging := openWithSlowFollower(t, c, 1)
		_, current := openWithSlowFollower(t, c, 2)
		time.Sleep(5 * time.Second)
		lagging.admitted.Add(2 * smallInboxBytes)
		defer lagging.admitted.Add(-2 * smallInboxBytes)
		if lagging.backlog() <= smallInboxBytes || current.backlog() > 0 {
			t.Errorf("got the backlogs %d and %d, want only the first to count", lagging.backlog(), current.backlog())
		}
	})
}
