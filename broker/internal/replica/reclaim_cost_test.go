package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	smallSegment = 64 << 10
	ampleFree    = 1 << 40
	scarceFree   = 399 << 20 // just below four times the minimum of a diskReplica
)

// newSmallReplica returns a replica with small segments, whose topic "hot" keeps two segments of events.
func newSmallReplica(t *testing.T, free int64) *diskReplica {
	d := newDiskReplica(t)
	d.p.segmentBytes, d.free = smallSegment, free
	d.setPolicy(protocol.Policy{Pattern: "hot", MaxBytes: 2 * smallSegment})
	return d
}

// fill adds about a segment of events to a topic, one per second.
func (d *diskReplica) fill(topic string) {
	for range 16 {
		d.add(topic, strings.Repeat("x", smallSegment/16))
		d.p.trimAll(d.now, d.now)
		d.pass(time.Second)
	}
}

func (d *diskReplica) compacted() (n int) {
	for _, s := range d.p.segments {
		if s.Sparse() {
			n++
		}
	}
	return n
}

// erasureOf deletes a topic whose events contain its name, and returns how long they stay on disk.
func (d *diskReplica) erasureOf(topic string) time.Duration {
	began := d.now
	d.remove(topic)
	for strings.Contains(d.onDisk(), "<"+topic+">") && d.now.Sub(began) < time.Hour {
		d.pass(5 * time.Second)
	}
	return d.now.Sub(began)
}

// fillWithUsers adds three segments that each have events of the topics "ann" and "bob".
func (d *diskReplica) fillWithUsers() {
	for range 3 {
		d.add("ann", "<ann>")
		d.add("bob", "<bob>")
		d.fill("kept")
	}
}

func TestASegmentThatExpiresAsAWholeIsCopiedOnlyIfSpaceIsScarce(t *testing.T) {
	for free, want := range map[int64]bool{ampleFree: false, scarceFree: true} {
		d, copied := newSmallReplica(t, free), false
		for range 5 * 16 {
			d.add("hot", strings.Repeat("x", smallSegment/16))
			d.p.trimAll(d.now, d.now)
			d.pass(time.Second)
			copied = copied || d.compacted() > 0
		}
		if copied != want {
			t.Errorf("%d bytes free: got copied = %t, want %t", free, copied, want)
		}
	}
}

func TestLastingEventsPinOneSegmentUntilSpaceIsScarce(t *testing.T) {
	d := newSmallReplica(t, ampleFree)
	for range 6 {
		d.add("lasting", "x")
		d.fill("hot")
	}
	if got := d.reclaimer.garbage(); got == 0 || got > smallSegment*9/8 {
		t.Errorf("got %d bytes of garbage, want about one segment of %d", got, smallSegment)
	}
	d.free = scarceFree
	d.pass(time.Second)
	if garbage, replaced := d.reclaimer.garbage(), d.p.replaced; garbage > 0 || len(replaced) > 0 {
		t.Errorf("with scarce space: got %d bytes of garbage and the replaced files %q, want none", garbage, replaced)
	}
}

func TestOnlyADeletionThatFollowsALargeErasureOnAnAmpleDiskWaits(t *testing.T) {
	for name, tc := range map[string]struct {
		free    int64
		between time.Duration
		waits   bool
	}{
		"soon after":   {ampleFree, 0, true},
		"alone":        {ampleFree, maxEraseRest, false},
		"scarce space": {scarceFree, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSmallReplica(t, tc.free)
			d.fillWithUsers()
			if got := d.erasureOf("ann"); got > 2*time.Minute {
				t.Errorf("the first erasure took %v, want at most two minutes", got)
			}
			d.pass(tc.between)
			if got := d.erasureOf("bob"); got > 2*time.Minute != tc.waits || got > maxEraseRest+eraseIdle {
				t.Errorf("the second erasure took %v; want more than two minutes: %t", got, tc.waits)
			}
		})
	}
}

func TestThePassAfterARestartDoesNotDelayALoneDeletion(t *testing.T) {
	d := newSmallReplica(t, ampleFree)
	d.fillWithUsers()
	d.remove("ann")
	d.check(d.Snapshot())
	d.restart()
	d.p.segmentBytes = smallSegment
	d.pass(2 * eraseIdle)
	if got := d.erasureOf("bob"); got > 2*time.Minute {
		t.Errorf("the erasure took %v, want at most two minutes", got)
	}
}

func TestReplacedFilesWaitForASnapshotInProportionToTheState(t *testing.T) {
	for name, tc := range map[string]struct {
		topics int
		free   int64
		waits  bool
	}{
		"a large state": {1000, ampleFree, true},
		"a small state": {1, ampleFree, false},
		"scarce space":  {1000, scarceFree, false},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSmallReplica(t, ampleFree)
			for i := range tc.topics {
				d.add(fmt.Sprint("user.", i), "x")
			}
			d.check(d.Snapshot())
			for i := 0; len(d.p.replaced) == 0 && i < 200; i++ {
				d.add("lasting", "x")
				d.add("hot", strings.Repeat("x", smallSegment/16))
				d.pass(time.Second)
			}
			d.free = tc.free
			d.pass(time.Minute)
			if got := len(d.p.replaced) > 0; got != tc.waits {
				t.Errorf("after a minute: got waiting files = %t, want %t", got, tc.waits)
			}
			d.pass(maxEraseRest)
			if len(d.p.replaced) > 0 {
				t.Errorf("got the replaced files %q, want none", d.p.replaced)
			}
		})
	}
}
