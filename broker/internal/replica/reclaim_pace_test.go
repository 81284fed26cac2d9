package replica

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
)

// divide stores 1,000 bytes for each side of a split, and keeps the child's side out of the replica.
func (d *diskReplica) divide() {
	staying := "a"
	for !(catalog.Shard{Modulus: 2}).Owns(staying) {
		staying += "a"
	}
	d.add(staying, strings.Repeat("x", 1000))
	d.add(movingTopic("b"), strings.Repeat("moved", 200))
	d.propose(command.SplitStep{Phase: command.SplitForce, Modulus: 2}.Encode())
}

func TestTheRewriteAfterASplitKeepsToItsRateUnlessTheDiskIsNearlyFull(t *testing.T) {
	for free, want := range map[int64]time.Duration{1 << 40: 2 * time.Second, 150 << 20: 0} {
		synctest.Test(t, func(t *testing.T) {
			d, began := newDiskReplica(t), time.Now()
			d.free, d.reclaimer.rate = free, 500
			d.divide()
			for d.reclaimer.Turn(t.Context(), d) {
			}
			if got, left := time.Since(began), strings.Contains(d.onDisk(), "moved"); got.Truncate(time.Second) != want || left {
				t.Errorf("%d bytes free: took %v, want %v; moved events left: %v", free, got, want, left)
			}
		})
	}
}

func TestTheRewriteAfterASplitSkipsTheErasersRest(t *testing.T) {
	d := newDiskReplica(t)
	d.reclaimer.eraser.restUntil = d.now.Add(maxEraseRest)
	d.add("gone", "deleted")
	d.remove("gone")
	if d.pass(2 * eraseIdle); d.erased != 0 {
		t.Fatal("a deletion ended the rest")
	}
	d.divide()
	d.pass(time.Second)
	if _, shared := d.p.Size(); shared || strings.Contains(d.onDisk(), "moved") {
		t.Error("the segments still have the other partition's events")
	}
}

func TestTheScrubberPausesBetweenPassesOverLittleData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDiskReplica(t)
		d.divide()
		d.pass(time.Second)
		go d.repairs.Scrub(func() []*Replica { return []*Replica{d.p} }, 1<<20)
		time.Sleep(time.Second)
		flip(t, segment.IndexPath(d.p.sealedSegments()[0].Path), 0)
		for want, wait := range []time.Duration{time.Second, scrubPause} {
			if time.Sleep(wait); int(d.repairs.found.Load()) != want {
				t.Fatalf("after %v: got %d damaged files, want %d", wait, d.repairs.found.Load(), want)
			}
		}
	})
}

// movingTopic returns a topic that the first split of a single partition moves.
func movingTopic(prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(prefix, i); (catalog.Routing{Base: 1, Splits: 1}).PartitionOf(name) == 1 {
			return name
		}
	}
}
