package raftstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
	"github.com/pushd/pushd/raftstore/wal"
)

// The replay waits for a commit, the commit for room on the follower, and the room for copies into the next segment,
// which waits for the replay.
func TestARestartedFollowerShrinksItsLogWhileASegmentWaits(t *testing.T) {
	const cramped, groups = "node-1", 12
	for _, busyCommands := range []int{98, 102, 106, 109} { // they end at different places of a segment
		t.Run(fmt.Sprint(busyCommands), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				small := &finiteDisk{FS: memdisk.New()}
				small.capacity.Store(scaledDisk)
				disks := map[string]disk.FS{cramped: small, "node-2": memdisk.New(), "node-3": memdisk.New()}
				nodes := newCluster(t, 3, func(o *Options) {
					o.FS, o.SegmentBytes, o.SnapshotBytes = disks[o.NodeID], scaledSegment, 2*scaledSegment
				})
				for _, n := range nodes.nodes {
					openRewound(t, n, groups, 0, nodes.ids())
				}
				for id := uint16(1); id < groups; id++ {
					nodes.propose(id, strings.Repeat("q", scaledMiB*6/10))
				}
				for range busyCommands {
					nodes.propose(0, strings.Repeat("x", scaledMiB))
				}
				time.Sleep(3 * time.Second)
				nodes.stop(cramped)
				for id := range uint16(groups) {
					nodes.propose(id, "missed")
				}
				nodes.stop("node-2")
				nodes.stop("node-3")

				follower := nodes.start(cramped)
				small.leave(21 * scaledMiB)
				openRewound(t, follower, groups, scaledMiB/2, nil)
				openRewound(t, nodes.start("node-2"), groups, 0, nil)
				time.Sleep(time.Minute)
				for id, sm := range follower.machines {
					if sm.copiesOf("missed") == 0 {
						t.Fatalf("group %d has not resumed; the log has %d segments", id, follower.store.Stats().Segments)
					}
				}
			})
		})
	}
}

// rewoundStateless is a [rewound] with small snapshots.
type rewoundStateless struct{ rewound }

func (rewoundStateless) Snapshot() (Snapshot, error) { return echoSnapshot{}, nil }

func openRewound(t *testing.T, n *testNode, groups uint16, freedEach int64, voters []string) {
	for id := range groups {
		sm := rewoundStateless{rewound{newEcho(), freedEach}}
		g, err := n.store.OpenGroup(id, sm, voters)
		if err != nil {
			t.Fatal(err)
		}
		n.groups[id], n.machines[id] = g, sm.echo
	}
}

// dropReserve removes the reserve file. The next measurement of a roomy disk brings it back.
func (n *finiteNode) dropReserve() {
	synctest.Wait() // for a measurement that is under way
	n.store.ReleaseReserve()
}

// No reserve file and no second segment fit, but the disk is far above its minimum.
func TestUnderASmallMinimumCommandsEndBeforeTheLogDoes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 1, func(o *Options) { o.MinFree, o.SnapshotBytes = scaledMiB, scaledDisk })
		n.leader(0)
		n.dropReserve()
		n.disk.leave(15 * scaledMiB)
		accepted, err := 0, n.proposeMiB()
		for ; err == nil; err = n.proposeMiB() {
			accepted++
		}
		if accepted < 10 || !errors.Is(err, ErrDiskFull) || !n.store.Full() || len(n.fatal) > 0 {
			t.Fatalf("got %v after %d commands; the disk is full: %v", err, accepted, n.store.Full())
		}
		n.disk.leave(24 * scaledMiB)
		time.Sleep(2 * time.Second)
		for range 10 {
			err = n.proposeMiB()
			if err != nil {
				t.Fatalf("with room for a segment, got %v", err)
			}
		}
	})
}

// slowToFree is a [finiteDisk] on which a failed allocation keeps the free space for a second.
type slowToFree struct{ *finiteDisk }

func (d slowToFree) Remove(name string) error {
	if filepath.Base(name) == "next.tmp" {
		time.Sleep(time.Second)
	}
	return d.finiteDisk.Remove(name)
}

func TestASegmentThatDoesNotFitRefusesNoCommandThatDoes(t *testing.T) {
	for name, c := range map[string]struct {
		reserve  bool
		segments int
	}{
		"without the reserve file": {false, 1},
		"with the reserve file":    {true, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n := newFiniteNode(t, 1, func(o *Options) { o.FS, o.MinFree = slowToFree{o.FS.(*finiteDisk)}, 8*scaledMiB })
				n.leader(0)
				if !c.reserve {
					n.dropReserve()
				}
				n.disk.leave(12 * scaledMiB)

				for i := range 8 { // the fourth has the next segment prepared
					err := n.proposeMiB()
					if err != nil {
						t.Fatalf("command %d: %v", i+1, err)
					}
					synctest.Wait()
				}

				segments := slices.DeleteFunc(n.disk.Files(), func(name string) bool { return !wal.IsSegmentName(filepath.Base(name)) })
				if len(segments) != c.segments {
					t.Errorf("got the segments %q, want %d", segments, c.segments)
				}
			})
		})
	}
}
