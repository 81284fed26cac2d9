package raftstore

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// peakInbox returns the most bytes that a frugal follower with a slow state machine has queued during bursts of large
// entries, which it must all apply.
func peakInbox(t *testing.T, leaderIsFrugal bool) (peak int64) {
	const follower, bursts = "node-3", 6
	c := newCluster(t, 3, func(o *Options) {
		o.Frugal, o.SegmentBytes, o.SnapshotBytes = leaderIsFrugal || o.NodeID == follower, 16<<20, 1<<30
	})
	c.open("node-1", 1, c.ids())
	c.open("node-2", 1, c.ids())
	lead := c.leader(1).groups[1]
	slow, err := c.nodes[follower].store.OpenGroup(1, slowMachine{stateless{newEcho()}}, c.ids())
	if err != nil {
		t.Fatal(err)
	}
	c.propose(1, "warm")
	time.Sleep(5 * time.Second)
	for range bursts {
		var wg sync.WaitGroup
		for range maxAppendEntries {
			wg.Go(func() {
				_, err := lead.Propose(t.Context(), make([]byte, 1<<20))
				if err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
	for began := time.Now(); slow.Applied() < lead.Applied(); time.Sleep(10 * time.Millisecond) {
		peak = max(peak, slow.admitted.Load())
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("the follower has applied %d of %d entries", slow.Applied(), lead.Applied())
		}
	}
	return peak
}

func TestAFrugalFollowerQueuesLittleFromAnyLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	for leaderIsFrugal, most := range map[bool]int64{
		false: frugalInboxBytes + maxPeerFrameBytes,
		true:  frugalInboxBytes, // so its connection never waits
	} {
		t.Run(fmt.Sprint("frugal leader ", leaderIsFrugal), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				if got := peakInbox(t, leaderIsFrugal); got == 0 || got > most {
					t.Errorf("got up to %d bytes queued, want some, and at most %d", got, most)
				}
			})
		})
	}
}
