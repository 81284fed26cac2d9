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

func newClusterWithSmallFollower(t *testing.T) *cluster {
	return newCluster(t, 3, func(o *Options) {
		o.SegmentBytes, o.SnapshotBytes = 16<<20, 1<<30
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

func TestASmallFollowerQueuesLittleForAllItsGroups(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	for groups, bursts := range map[uint16]int{1: 6, 6: 3} {
		t.Run(fmt.Sprint("groups=", groups), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := newClusterWithSmallFollower(t)
				leads, followers := make([]*Group, groups), make([]*Group, groups)
				for i := range groups {
					leads[i], followers[i] = openWithSlowFollower(t, c, 1+i)
				}
				time.Sleep(5 * time.Second)
				for range bursts {
					proposeLargeBurst(t, leads...)
				}
				var peak int64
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
				const most = smallInboxBytes + 2*maxAppendEntries<<20 // and an append from each of two leaders
				if peak == 0 || peak > most {
					t.Errorf("got up to %d bytes queued, want some, and at most %d", peak, most)
				}
			})
		})
	}
}

func TestOnlyAGroupWithQueuedEntriesSharesTheFollowersBacklog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newClusterWithSmallFollower(t)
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
