package raftstore

import (
	"bytes"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
	"github.com/pushd/pushd/raftstore/wal"
)

// These tests use a 64th of the default sizes.
const (
	scaledMiB     = 16 << 10
	scaledSegment = 16 * scaledMiB
	scaledMinimum = 80 * scaledMiB
	scaledDisk    = 1000 * scaledMiB
	roomToRotate  = 3*scaledSegment + lastFreeBytes // an erasure begins only with room for a segment beside the prepared one
)

// finiteDisk is a file system that runs out. As on ext4, an allocation that fails keeps the space that it got.
type finiteDisk struct {
	*memdisk.FS
	capacity atomic.Int64
	greedy   atomic.Bool  // another program takes the space of each log segment that is freed
	ranOut   atomic.Bool  // a write has failed
	barred   atomic.Int64 // bytes that are reported as free but cannot be used, as under a quota
}

func (d *finiteDisk) used() (n int64) {
	for _, name := range d.Files() {
		n += int64(len(d.Bytes(name)))
	}
	return n
}

func (d *finiteDisk) free() int64 {
	used := d.used() // first, since the other program takes a file's space before the file is gone
	return max(0, d.capacity.Load()-used)
}

func (d *finiteDisk) leave(free int64) {
	synctest.Wait() // for a segment that is being prepared
	d.capacity.Store(d.used() + free)
}

func (d *finiteDisk) Space(string) (free, total int64, err error) {
	return d.free() + d.barred.Load(), 10 * scaledMinimum, nil
}

func (d *finiteDisk) Remove(name string) error {
	if d.greedy.Load() && strings.HasSuffix(name, ".free") {
		d.capacity.Add(-int64(len(d.Bytes(name))))
	}
	return d.FS.Remove(name)
}

func (d *finiteDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return finiteFile{f, d}, nil
}

type finiteFile struct {
	disk.File
	disk *finiteDisk
}

// fitting returns the largest size up to want that the file can have.
func (f finiteFile) fitting(want int64) int64 {
	size, _ := f.Size()
	if want <= size {
		return want
	}
	return min(want, size+f.disk.free())
}

func (f finiteFile) Allocate(size int64) error {
	fits := f.fitting(size)
	err := f.File.Allocate(fits)
	if fits < size {
		return syscall.ENOSPC
	}
	return err
}

func (f finiteFile) WriteAt(p []byte, at int64) (int, error) {
	if end := at + int64(len(p)); f.fitting(end) < end {
		f.disk.ranOut.Store(true)
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(p, at)
}

func (f finiteFile) Write(p []byte) (int, error) {
	size, _ := f.Size()
	return f.WriteAt(p, size)
}

// stateless is a state machine whose snapshots are small, like those of a partition, whose events are in other files.
type stateless struct{ *echo }

func (stateless) Snapshot() (Snapshot, error) { return echoSnapshot{}, nil }

// finiteNode is one node with evenly loaded groups on a [finiteDisk].
type finiteNode struct {
	*cluster
	*testNode
	disk  *finiteDisk
	count uint16
	syncs atomic.Int64
}

func newFiniteNode(t *testing.T, groups uint16, changes ...func(*Options)) *finiteNode {
	n := &finiteNode{disk: &finiteDisk{FS: memdisk.New()}, count: groups}
	n.disk.capacity.Store(scaledDisk)
	n.cluster = newCluster(t, 1, func(o *Options) {
		o.FS, o.SegmentBytes, o.SnapshotBytes = n.disk, scaledSegment, 2*scaledSegment
		o.Synced = func(time.Duration) { n.syncs.Add(1) }
		for _, change := range changes {
			change(o)
		}
	})
	n.testNode = n.nodes["node-1"]
	n.openGroups()
	return n
}

func (n *finiteNode) openGroups() {
	for id := range n.count {
		sm := stateless{newEcho()}
		g, err := n.store.OpenGroup(id, sm, n.ids())
		if err != nil {
			n.t.Fatal(err)
		}
		n.groups[id], n.machines[id] = g, sm.echo
	}
}

// load proposes a command of a size to each group in turn, for some rounds. The commands repeat a text.
func (n *finiteNode) load(rounds, size int, text string) {
	for id := range n.count {
		n.leader(id)
	}
	for i := range rounds * int(n.count) {
		_, err := n.groups[uint16(i)%n.count].Propose(n.t.Context(), bytes.Repeat([]byte(text), size/len(text)))
		if err != nil {
			n.t.Fatal(err)
		}
	}
}

// proposeMiB proposes a command of one scaled MiB to group 0, which may refuse it.
func (n *finiteNode) proposeMiB() error {
	_, err := n.groups[0].Propose(n.bounded(), make([]byte, scaledMiB))
	return err
}

// wantRest checks that the log has not failed, and stops writing.
func (n *finiteNode) wantRest() {
	n.t.Helper()
	time.Sleep(2 * shrinkPatience)
	before := n.syncs.Load()
	time.Sleep(5 * keepEvery)
	select {
	case err := <-n.fatal:
		n.t.Fatal(err)
	default:
	}
	if got := n.syncs.Load() - before; got != 0 {
		n.t.Errorf("the idle log synced %d times, want 0", got)
	}
}

func (n *finiteNode) snapshotted() (groups int) {
	for _, g := range n.groups {
		if g.snapshots.newest() != nil {
			groups++
		}
	}
	return groups
}

func (n *finiteNode) holds(text string) bool {
	return slices.ContainsFunc(n.disk.Files(), func(name string) bool { return bytes.Contains(n.disk.Bytes(name), []byte(text)) })
}

// erase asks for the erasure of all that the groups have applied.
func (n *finiteNode) erase() {
	for _, g := range n.groups {
		n.snapshot(g)
	}
	n.store.Erase()
}

// purges are the steps that move entries within the log, by what starts them.
var purges = map[string]func(n *finiteNode){
	"the disk fills":    func(n *finiteNode) { n.disk.leave(5 * scaledMiB) },
	"the disk runs low": func(n *finiteNode) { n.disk.leave(scaledMinimum / 2) },
	"a start on a full disk": func(n *finiteNode) {
		n.stop(n.id)
		n.disk.leave(5 * scaledMiB)
		n.start(n.id)
		time.Sleep(2 * keepEvery) // the first pass finds the groups closed
		n.openGroups()
	},
	"a compaction": func(n *finiteNode) {
		n.disk.leave(30 * scaledMiB)
		n.store.Shrink()
	},
	"an erasure": func(n *finiteNode) {
		n.disk.leave(roomToRotate)
		n.erase()
	},
}

func TestTheLogShrinksOnADiskThatHasNoRoomForItsCopies(t *testing.T) {
	counts := []uint16{3, 24, 64}
	if testing.Short() {
		counts = []uint16{64}
	}
	for _, groups := range counts {
		for name, purge := range purges {
			t.Run(fmt.Sprint(groups, " groups/", name), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) {
					n := newFiniteNode(t, groups)
					n.load(768/int(groups), scaledMiB/5, "x") // ten segments
					purge(n)
					n.wantRest()
					if got := n.store.Stats().Segments; got > 3 {
						t.Errorf("the log has %d segments, want at most 3", got)
					}
				})
			})
		}
	}
}

func TestTheLogKeepsRoomForACompactionIfTheMinimumDoesNot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const minimum, compaction = 35 * scaledMiB, 66 * scaledMiB
		n := newFiniteNode(t, 3, func(o *Options) { o.MinFree = minimum })
		n.load(256, scaledMiB/5, "x")
		for range 2 { // events take any space that the log gives up
			n.disk.leave(minimum - scaledMiB)
			n.wantRest()
		}

		n.store.Shrink()
		n.wantRest()

		if got := n.disk.free(); got < compaction {
			t.Errorf("got %d free bytes for a compaction, want at least %d", got, compaction)
		}
	})
}

// The follower may become the leader, and a replica whose disk is as low has no room for a snapshot.
func TestAFollowerOnALowDiskKeepsTheEntriesThatAnotherReplicaLacks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		disks := map[string]*finiteDisk{}
		c := newCluster(t, 3, func(o *Options) {
			d := &finiteDisk{FS: memdisk.New()}
			d.capacity.Store(scaledDisk)
			disks[o.NodeID] = d
			o.FS, o.SegmentBytes, o.SnapshotBytes = d, scaledSegment, 8*scaledSegment
		})
		c.openAll(0)
		lead := c.leader(0)
		others := slices.DeleteFunc(c.ids(), func(id string) bool { return id == lead.id })
		c.stop(others[0])
		for range 48 { // three segments
			c.propose(0, strings.Repeat("x", scaledMiB))
		}
		follower := c.nodes[others[1]]
		disks[follower.id].leave(scaledMinimum - scaledMiB)
		time.Sleep(2 * shrinkPatience)

		var first wal.Entry
		err := follower.store.wal.Group(0).Get(1, &first)
		if err != nil {
			t.Errorf("reading the follower's first entry: %v", err)
		}
	})
}

func TestLargeLastEntriesStayWhileThereIsNoRoomToCopyThem(t *testing.T) {
	for name, purge := range purges {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n := newFiniteNode(t, 64)
				n.load(1, scaledMiB, "x")
				n.disk.greedy.Store(true)
				purge(n)
				for range 5 {
					time.Sleep(keepEvery)
					n.store.Shrink()
				}
				n.wantRest()
				n.disk.greedy.Store(false)
				n.disk.leave(scaledDisk)
				time.Sleep(keepEvery)
				n.load(1, scaledMiB, "y")
			})
		})
	}
}

func TestOnlyCopiesThatEmptyASegmentUseTheLastHalfSegment(t *testing.T) {
	for name, c := range map[string]struct{ size, segments, stored int }{
		"small last entries":               {100, 1, 3},
		"large ones that fit together":     {3 * scaledMiB / 2, 1, 3},
		"large ones of which only two fit": {5 * scaledMiB / 2, 5, 4},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n := newFiniteNode(t, 4, func(o *Options) { o.MinFree = 8 * scaledMiB })
				n.load(1, 1, "a")
				time.Sleep(keepEvery) // a new leader's barrier would otherwise become a last entry
				n.load(1, c.size, "x")
				busy := func() { n.propose(0, strings.Repeat("y", scaledMiB)) }
				for n.store.Stats().Segments < 5 {
					busy()
				}
				n.dropReserve()
				n.disk.leave(12 * scaledMiB) // too little for another segment
				for range 8 {
					busy()
				}

				n.disk.leave(scaledMiB)
				n.wantRest()

				stored := 0
				for _, name := range n.disk.Files() {
					stored += bytes.Count(n.disk.Bytes(name), bytes.Repeat([]byte("x"), c.size))
				}
				if got := n.store.Stats().Segments; got != c.segments || stored != c.stored {
					t.Errorf("got %d segments with %d of the first entries, want %d with %d", got, stored, c.segments, c.stored)
				}
			})
		})
	}
}

func TestAnErasureNeedsLessRoomThanTheEntriesThatItMoves(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 64)
		n.load(1, scaledMiB/4, "secret")
		n.load(2, scaledMiB, "x")
		n.load(1, 2*scaledMiB, "y")
		n.disk.leave(roomToRotate)
		n.erase()
		n.wantRest()
		if n.holds("secret") {
			t.Error("the erased commands are still on the disk")
		}
	})
}

func TestAnErasureWithAmpleSpaceTakesNoSnapshots(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 24)
		n.load(20, scaledMiB/5, "x")
		n.store.Erase()
		n.wantRest()
		if got := n.snapshotted(); got != 0 {
			t.Errorf("%d groups took a snapshot, want their entries copied", got)
		}
	})
}

func TestASegmentThatDoesNotFitLeavesTheFreeSpaceAlone(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 1, func(o *Options) { o.MinFree = 40 * scaledMiB })
		n.leader(0)
		n.disk.Lose(filepath.Join(n.dir, "reserve.bin"))
		n.disk.leave(12 * scaledMiB)
		n.disk.barred.Store(scaledSegment) // so that the log tries
		n.load(1, 6*scaledMiB, "x")        // has the next segment prepared
		n.wantRest()
		if slices.ContainsFunc(n.disk.Files(), func(name string) bool { return strings.HasSuffix(name, ".tmp") }) {
			t.Errorf("got the files %q with %d bytes free, want no unfinished segment", n.disk.Files(), n.disk.free())
		}
	})
}

func TestASnapshotStopsBeforeItFillsTheDisk(t *testing.T) {
	for name, c := range map[string]struct {
		free int64
		want error
	}{
		"it does not fit": {30 * scaledMiB, ErrDiskFull},
		"it barely fits":  {40 * scaledMiB, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n := newFiniteNode(t, 0)
				g := n.open(n.id, 1, n.ids())
				n.propose(1, "a")
				n.machines[1].Apply([]Entry{{Data: make([]byte, 32*scaledMiB)}})
				n.disk.leave(c.free)

				err := g.Snapshot()

				// hashicorp/raft passes on only the text of the error.
				if !strings.Contains(fmt.Sprint(err), fmt.Sprint(c.want)) || n.disk.ranOut.Load() {
					t.Errorf("got %v, and the disk ran out: %t; want %v and false", err, n.disk.ranOut.Load(), c.want)
				}
			})
		})
	}
}

func TestAGroupWithoutAQuorumDoesNotRepeatItsSnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "committed")
		lead := c.leader(1)
		for _, id := range c.ids() {
			if id != lead.id {
				c.stop(id)
			}
		}
		g := lead.groups[1]
		for range 2 { // too large to be copied, and never applied
			g.raft.Apply(make([]byte, MaxEntryBytes), 0)
		}
		lead.store.Erase()
		time.Sleep(erasePatience + time.Minute)
		before := g.snapshots.newest().ID
		time.Sleep(5 * keepEvery)
		if after := g.snapshots.newest().ID; after != before {
			t.Errorf("got the snapshot %s after %s, want none", after, before)
		}
	})
}
