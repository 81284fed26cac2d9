package raftstore

import (
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// storing is a state machine that writes each command to a disk, slowly.
type storing struct {
	*echo
	disk *finiteDisk
}

func (s storing) Snapshot() (Snapshot, error) { return echoSnapshot{}, nil }

func (s storing) Apply(entries []Entry) []any {
	for _, e := range entries {
		time.Sleep(time.Millisecond)
		if s.disk.free() < int64(len(e.Data)) {
			s.disk.ranOut.Store(true)
		}
		s.disk.capacity.Add(-int64(len(e.Data)))
	}
	return s.echo.Apply(entries)
}

func openStoring(t *testing.T, n *testNode, d *finiteDisk, group uint16, voters []string) {
	sm := storing{newEcho(), d}
	g, err := n.store.OpenGroup(group, sm, voters)
	if err != nil {
		t.Fatal(err)
	}
	n.groups[group], n.machines[group] = g, sm.echo
}

func TestABurstIsRefusedOnlyIfItDoesNotFit(t *testing.T) {
	const groups, commands = 12, 120
	for name, c := range map[string]struct {
		free    int64
		refused bool
	}{"it does not fit": {100 * scaledMiB, true}, "it fits": {600 * scaledMiB, false}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n := newFiniteNode(t, 0, func(o *Options) { o.SnapshotBytes = scaledDisk })
				for id := range uint16(groups) {
					openStoring(t, n.testNode, n.disk, id, n.ids())
					n.leader(id)
				}
				n.disk.leave(c.free)
				var refused atomic.Int64
				var burst sync.WaitGroup
				for i := range uint16(commands) {
					burst.Go(func() {
						_, err := n.groups[i%groups].Propose(n.bounded(), make([]byte, scaledMiB))
						if errors.Is(err, ErrDiskFull) {
							refused.Add(1)
						} else if err != nil {
							t.Error(err)
						}
					})
				}
				burst.Wait()
				if got := refused.Load(); n.disk.ranOut.Load() || got > 0 != c.refused || got == commands {
					t.Errorf("%d of %d commands were refused, and the disk ran out: %v", got, commands, n.disk.ranOut.Load())
				}
				if admitted, _ := n.store.accepted(); admitted != 0 {
					t.Errorf("%d bytes still count as admitted", admitted)
				}
			})
		})
	}
}

// The follower gets appends of 16 commands. Each append needs more than it can spare, if its log has to grow.
func TestAFollowerCatchesUpAsFarAsItsDiskAllows(t *testing.T) {
	const commandBytes = 2 * scaledMiB
	for name, c := range map[string]struct {
		commands int
		fits     bool
	}{"they fit": {16, true}, "they do not fit": {64, false}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				const late = "node-1"
				small := &finiteDisk{FS: memdisk.New()}
				small.capacity.Store(scaledDisk)
				nodes := newCluster(t, 3, func(o *Options) {
					o.FS, o.SegmentBytes = memdisk.New(), 16*scaledSegment
					if o.NodeID == late {
						o.FS, o.SnapshotBytes = small, commandBytes // its log soon lacks what the leader sends again
					}
				})
				for _, id := range []string{"node-2", "node-3"} {
					nodes.open(id, 1, nodes.ids())
				}
				for range c.commands {
					nodes.propose(1, strings.Repeat("x", commandBytes))
				}
				small.leave(60 * scaledMiB)
				follower := nodes.nodes[late]
				openStoring(t, follower, small, 1, nodes.ids())
				time.Sleep(2 * time.Minute)
				got, full := len(follower.machines[1].all()), follower.store.Full()
				if small.ranOut.Load() || got < 16 || full == c.fits {
					t.Errorf("applied %d of %d commands; the disk is full: %v, and ran out: %v", got, c.commands, full, small.ranOut.Load())
				}
				small.leave(scaledDisk)
				time.Sleep(time.Minute)
				if admitted, _ := follower.store.accepted(); admitted != 0 || len(follower.machines[1].all()) != c.commands {
					t.Errorf("with room, applied %d commands, and %d bytes still count as admitted", len(follower.machines[1].all()), admitted)
				}
			})
		})
	}
}

func TestASmallDiskKeepsRoomForALogSegmentOnlyWithoutItsReserve(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 1, func(o *Options) { o.MinFree = 30 * scaledMiB })
		n.leader(0)
		for _, want := range []error{nil, ErrDiskFull} {
			n.disk.leave(scaledSegment + scaledMiB)
			n.store.disk.Measure(time.Now())
			_, err := n.groups[0].Propose(t.Context(), []byte("x"))
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			n.store.ReleaseReserve()
		}
	})
}

// The free space is measured before a late segment is allocated, and the commands then lead the log to the next one.
func TestASecondLogSegmentDoesNotTakeTheSpaceOfAcceptedCommands(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 0, func(o *Options) { o.MinFree, o.SnapshotBytes = 30*scaledMiB, scaledDisk })
		openStoring(t, n.testNode, n.disk, 0, n.ids())
		n.leader(0)
		propose := func() {
			err := n.proposeMiB()
			if err != nil {
				t.Error(err)
			}
		}
		late := make(chan struct{})
		n.disk.SetHook(func(op string) error {
			if op == "open" {
				<-late
			}
			return nil
		})
		for range 14 {
			propose()
		}
		n.disk.leave(38*scaledMiB - scaledSegment)
		n.store.ReleaseReserve()
		var burst sync.WaitGroup
		for range 8 {
			burst.Go(propose)
		}
		synctest.Wait()
		close(late)
		burst.Wait()
		if n.disk.ranOut.Load() {
			t.Error("the disk ran out")
		}
	})
}

// unrestorable is a state machine that can read no snapshot.
type unrestorable struct{ *echo }

func (unrestorable) Restore(io.Reader, string) error { return errors.New("unreadable") }

func TestASnapshotThatWasNotRestoredMatchesNoAppend(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.SnapshotBytes = 1 << 10 })
		for _, id := range []string{"node-2", "node-3"} {
			c.open(id, 1, c.ids())
		}
		for range 4 {
			c.propose(1, strings.Repeat("x", 200))
		}
		c.snapshot(c.leader(1).groups[1])
		g, err := c.nodes["node-1"].store.OpenGroup(1, unrestorable{newEcho()}, c.ids())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		m := g.snapshots.newest()
		q := &raft.AppendEntriesRequest{PrevLogEntry: m.Index, PrevLogTerm: m.Term, Entries: []*raft.Log{{Index: m.Index + 1, Term: m.Term}}}
		matchSnapshot(g, q)
		if q.PrevLogEntry != m.Index {
			t.Error("the replica would accept entries after a snapshot that it could not restore")
		}
	})
}

// The leader can commit only once the follower has taken its entries, and the follower replays its log only after that.
func TestARestartedFollowerKeepsRoomOnlyForWhatItsRestartFreed(t *testing.T) {
	const commands = 40
	for name, c := range map[string]struct {
		freed int64
		full  bool
	}{"its files are still there": {0, false}, "its restart has removed them": {commands * scaledMiB, true}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				const cramped = "node-1"
				small := &finiteDisk{FS: memdisk.New()}
				small.capacity.Store(scaledDisk)
				disks := map[string]disk.FS{cramped: small, "node-2": memdisk.New(), "node-3": memdisk.New()}
				nodes := newCluster(t, 3, func(o *Options) {
					o.FS, o.SegmentBytes, o.SnapshotBytes = disks[o.NodeID], 16*scaledSegment, scaledDisk
				})
				nodes.openAll(1)
				for range commands {
					nodes.propose(1, strings.Repeat("x", scaledMiB))
				}
				nodes.nodes[cramped].machines[1].wait(t, commands)
				nodes.stop(cramped)
				nodes.propose(1, strings.Repeat("y", scaledMiB))
				nodes.stop("node-2")
				nodes.stop("node-3")

				small.leave(scaledMinimum/4 + commands*scaledMiB*3/4)
				follower, sm := nodes.start(cramped), rewound{newEcho(), c.freed}
				_, err := follower.store.OpenGroup(1, sm, nil)
				if err != nil {
					t.Fatal(err)
				}
				nodes.start("node-2")
				nodes.open("node-2", 1, nil)
				time.Sleep(time.Minute)
				if got, full := len(sm.all()), follower.store.Full(); full != c.full || got > commands == c.full {
					t.Errorf("applied %d of %d commands; the disk is full: %v", got, commands+1, full)
				}
			})
		})
	}
}

// rewound is a state machine whose start has freed some bytes.
type rewound struct {
	*echo
	freed int64
}

func (r rewound) FreedAtStart() int64 { return r.freed }
