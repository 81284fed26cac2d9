package simulation

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

const (
	archiveBytes      = 6 * mib
	archiveEventBytes = 64 << 10
	roomForOneCopy    = archiveBytes * 3 / 2
	longLogBytes      = archiveBytes
	uncoveredEvents   = 3 * 15 // fill 15 segments of a long log; one more could force a snapshot, and leave nothing to replay
	refillWithin      = 90 * time.Second
)

// archiveDisk is the disk of one node, with what that node has logged about it.
type archiveDisk struct {
	dir     string
	size    atomic.Int64 // 0: unlimited
	emptied atomic.Int64 // replicas

	mu               sync.Mutex // guards what follows
	used             int64
	measured, opened time.Time
}

// Write takes a line of the node's log.
func (d *archiveDisk) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("emptying a replica")) {
		d.emptied.Add(1)
	}
	return len(line), nil
}

type archiveFS struct {
	disk.FS
	disk *archiveDisk
}

func (f archiveFS) Space(dir string) (free, total int64, err error) {
	size := f.disk.size.Load()
	if size == 0 {
		return f.FS.Space(dir)
	}
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.measured) >= 2*time.Second || time.Since(d.opened) < 300*time.Millisecond { // measuring is costly
		d.used, d.measured = bytesUnder(d.dir), time.Now()
	}
	return max(0, size-d.used), size, nil
}

// OpenFile has the space measured exactly during transfers and snapshots.
func (f archiveFS) OpenFile(name string, flag int, perm os.FileMode) (disk.File, error) {
	f.disk.mu.Lock()
	f.disk.opened = time.Now()
	f.disk.mu.Unlock()
	return f.FS.OpenFile(name, flag, perm)
}

// archive is a cluster in which every segment has events of a lasting topic, and of one that can be deleted.
type archive struct {
	*sim
	replicas      int
	disks         []*archiveDisk
	kept, deleted []string // a topic of each partition
	events        int      // of the kept topics
}

func withArchive(t *testing.T, nodes, partitions int, test func(*archive)) {
	withAdjustedArchive(t, nodes, partitions, func(*sim, *Config) {}, test)
}

func withAdjustedArchive(t *testing.T, nodes, partitions int, adjust func(*sim, *Config), test func(*archive)) {
	inSim(t, func(_ *testing.T, s *sim) {
		a := &archive{sim: s, replicas: nodes}
		s.machines, s.partitions = make([]simMachine, nodes), partitions
		for i := range nodes {
			a.disks = append(a.disks, &archiveDisk{dir: s.dataOf(i)})
		}
		s.wrapFS = func(i int, fs disk.FS) disk.FS { return archiveFS{fs, a.disks[i]} }
		s.adjust = func(cfg *Config) {
			adjust(s, cfg)
			cfg.Replicas, cfg.SnapshotBytes = nodes, 4*archiveEventBytes
			cfg.Log = slog.New(slog.NewTextHandler(a.disks[cfg.NodeName[1]-'1'], nil))
			cfg.Machine.Broker = func(o *broker.Options) { o.SegmentBytes = 4 * archiveEventBytes }
			store := cfg.Machine.Store
			cfg.Machine.Store = func(o *raftstore.Options) {
				store(o)
				o.TransferRate = 2 * mib // so that a fault can strike during a transfer
			}
		}
		for i := range nodes {
			s.start(i)
		}
		s.within(time.Minute, "a vote for every node", a.allVote)
		a.kept, a.deleted = a.topicPerPartition("kept"), a.topicPerPartition("deleted")
		for range archiveBytes / archiveEventBytes / partitions {
			a.extend(archiveEventBytes)
			for _, topic := range a.deleted {
				a.store(topic, 1)
			}
		}
		s.snapshotAll()
		test(a)
	})
}

func (a *archive) topicPerPartition(prefix string) (topics []string) {
	for i := 0; len(topics) < a.partitions; i++ {
		if topic := fmt.Sprint(prefix, ".", i); int(a.node(0).Catalog.Current().PartitionOf(topic)) == len(topics) {
			topics = append(topics, topic)
		}
	}
	return topics
}

func (a *archive) store(topic string, size int) {
	a.Helper()
	event := protocol.Event{Topic: topic, Data: []byte(strings.Repeat("x", size))}
	_, err := a.node(a.up()[0]).Broker.Publish(a.Context(), &protocol.Publish{Event: event})
	if err != nil {
		a.Fatal(err)
	}
	time.Sleep(10 * time.Millisecond)
}

// extend adds an event to each kept topic.
func (a *archive) extend(size int) {
	a.Helper()
	for _, topic := range a.kept {
		a.store(topic, size)
		a.events++
	}
}

// missEvents stops some nodes, and gives them disks of a size. The others' logs then lose the entries that they lack.
func (a *archive) missEvents(size int64, nodes ...int) {
	for _, i := range nodes {
		a.Stop(i)
		a.disks[i].size.Store(size)
	}
	for range 2 {
		a.extend(archiveEventBytes)
	}
	a.snapshotAll()
}

// missDeletion is missEvents, after which the others rewrite all their segments.
func (a *archive) missDeletion(size int64, nodes ...int) {
	a.missEvents(size, nodes...)
	for _, topic := range a.deleted {
		a.wrong(a.node(a.up()[0]).Broker.DeleteTopic(a.Context(), topic))
	}
	time.Sleep(90 * time.Second)
}

// writeLongLog leaves the last node many entries after its snapshot. A restart takes them out of its segments.
func (a *archive) writeLongLog() {
	adjust := a.adjust
	a.adjust = func(cfg *Config) {
		adjust(cfg)
		cfg.SnapshotBytes = 4 * longLogBytes
	}
	a.Stop(2)
	a.Start(2)
	a.within(time.Minute, "a vote for every node", a.allVote)
	for left := longLogBytes / archiveEventBytes; left > 0; left-- {
		if left == uncoveredEvents {
			a.snapshotAll()
		}
		a.extend(archiveEventBytes)
	}
}

// missDeletionWithALongLog leaves room for the leader's snapshot, but not also for a replay of the log.
func (a *archive) missDeletionWithALongLog() {
	a.writeLongLog()
	a.missDeletion(bytesUnder(a.dataOf(2))+archiveBytes+longLogBytes/2, 2)
}

// allVote reports whether every storage node has a current replica of every partition, with a vote.
func (a *archive) allVote() bool {
	erasures := map[uint16]uint64{}
	for i := range a.replicas {
		a.look(i)
		for p := range uint16(a.partitions) {
			if r, ok := a.node(i).probe().Replica(p); !ok || !r.Current() {
				return false
			}
			have := a.node(i).Broker.Erasures(p)
			if i > 0 && have != erasures[p] {
				return false
			}
			erasures[p] = have
		}
	}
	return a.level()
}

func (a *archive) voters() (n int) {
	for _, g := range a.node(a.leader()).probe().Report().Groups {
		for _, r := range g.Replicas {
			if g.Group == datadir.GroupOf(0) && r.Voter {
				n++
			}
		}
	}
	return n
}

func (a *archive) awaitStatus(node int, text string) {
	a.Helper()
	a.within(refillWithin, "a status that says: "+text, func() bool {
		time.Sleep(500 * time.Millisecond)
		return a.statusSays(node, text)
	})
}

func (a *archive) wantEmptied(node int, want int64) {
	a.Helper()
	if got := a.disks[node].emptied.Load(); got != want {
		a.Errorf("%s has emptied a replica %d times, want %d", a.name(node), got, want)
	}
}

// wantCaughtUp checks that the last node gets every event, and can stand in for the first.
func (a *archive) wantCaughtUp() {
	a.Helper()
	last := len(a.machines) - 1
	a.within(refillWithin, "a vote for every node", a.allVote)
	a.within(refillWithin, "a status without a problem", func() bool { return len(a.node(last).Status(a.Context()).Health.Problems) == 0 })
	a.Crash(0)
	a.extend(1)
	sub, err := a.node(last).subscribe(wire.Start{Kind: wire.StartEarliest}, a.kept)
	if err != nil {
		a.Fatal(err)
	}
	defer sub.Close()
	ctx, cancel := context.WithTimeout(a.Context(), 10*time.Second)
	defer cancel()
	for got := 0; got < a.events; {
		b, err := sub.Next(ctx, 1000)
		if err != nil || slices.ContainsFunc(b.Items, func(item broker.Item) bool { return item.Gap != nil }) {
			a.Fatalf("got a gap or %v after %d of %d events", err, got, a.events)
		}
		got += len(b.Items)
	}
}

func TestANodeThatMissedADeletionCatchesUpWithRoomForOneCopy(t *testing.T) {
	withArchive(t, 3, 1, func(a *archive) {
		a.missDeletion(roomForOneCopy, 2)
		a.Start(2)
		a.awaitStatus(0, "node n3-0 has no room for the snapshot that it needs of partition 0")
		a.awaitStatus(0, "node n3-0 has emptied its replica of partition 0")
		a.extend(1)
		a.wantCaughtUp()
		a.wantEmptied(2, 1)
	})
}

func TestANodeCatchesUpAfterItsReplicaWasWrittenOff(t *testing.T) {
	withArchive(t, 3, 1, func(a *archive) {
		a.missDeletion(roomForOneCopy, 2)
		a.within(15*time.Minute, "the removal of the absent replica", func() bool {
			time.Sleep(10 * time.Second)
			return a.voters() == 2
		})
		a.Start(2)
		a.wantCaughtUp()
	})
}

func TestTransfersThatFillADiskTogetherAllFinish(t *testing.T) {
	withArchive(t, 3, 4, func(a *archive) {
		a.missDeletion(roomForOneCopy, 2)
		// This also gives connections a buffer, like a socket's. Without one, a refusal and the leader's next chunk block
		// each other for 30 s, and this test needs several rounds of refusals.
		a.net.SetLatency(time.Millisecond)
		a.Start(2)
		a.wantCaughtUp()
	})
}

func TestAReplicaWhoseSnapshotFitsIsNotEmptied(t *testing.T) {
	for name, miss := range map[string]func(*archive){
		"it has most files":   func(a *archive) { a.missEvents(roomForOneCopy, 2) },
		"room for two copies": func(a *archive) { a.missDeletion(2*roomForOneCopy, 2) },
		"it has a long log":   (*archive).missDeletionWithALongLog,
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, 3, 1, func(a *archive) {
				miss(a)
				a.Start(2)
				a.wantCaughtUp()
				a.wantEmptied(2, 0)
			})
		})
	}
}

func TestAReplicaIsNotEmptiedOnADiskThatIsTooSmall(t *testing.T) {
	withArchive(t, 3, 1, func(a *archive) {
		a.missDeletion(roomForOneCopy, 2)
		for range archiveBytes / 2 / archiveEventBytes {
			a.extend(archiveEventBytes)
		}
		a.snapshotAll()
		a.Start(2)
		a.awaitStatus(0, "MiB even without them")
		time.Sleep(time.Minute)
		a.wantEmptied(2, 0)
		a.disks[2].size.Store(2 * archiveBytes)
		a.wantCaughtUp()
		a.wantEmptied(2, 1)
	})
}

func TestAReplicaIsNotEmptiedWhileAnotherIsDownOrBehind(t *testing.T) {
	for name, c := range map[string]struct{ fault, end func(*sim, int) }{
		"down":   {(*sim).Crash, (*sim).Start},
		"frozen": {(*sim).Freeze, (*sim).Thaw},
		"full":   {(*sim).Fill, (*sim).Clear},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, 3, 1, func(a *archive) {
				a.missDeletion(roomForOneCopy, 2)
				leader := a.leader()
				a.Start(2)
				a.awaitStatus(leader, "has no room for the snapshot")
				c.fault(a.sim, 1-leader)
				time.Sleep(200 * time.Millisecond)
				err := a.publishAt(leader, simTopic, "stuck")
				if err == nil {
					a.Fatal("an event was stored without a quorum")
				}
				a.awaitStatus(leader, "keeps its files because another replica is down or behind")
				time.Sleep(30 * time.Second)
				a.wantEmptied(2, 0)
				if got := a.voters(); got != 3 {
					a.Errorf("got %d voters, want 3", got)
				}
				c.end(a.sim, 1-leader)
				a.wantCaughtUp()
			})
		})
	}
}

func TestTwoOfFiveReplicasAreEmptiedInTurn(t *testing.T) {
	withArchive(t, 5, 1, func(a *archive) {
		a.missDeletion(roomForOneCopy, 3, 4)
		a.Start(3)
		a.Start(4)
		a.within(2*refillWithin, "a vote for every node", func() bool {
			if got := a.voters(); got < 4 {
				a.Fatalf("got %d voters, want at least 4", got)
			}
			return a.allVote()
		})
		a.wantCaughtUp()
		a.wantEmptied(3, 1)
		a.wantEmptied(4, 1)
	})
}

func TestARefillSurvivesAFaultAtEachStep(t *testing.T) {
	restart := func(a *archive, node int) {
		a.Crash(node)
		time.Sleep(5 * time.Second)
		a.Start(node)
	}
	faults := map[string]func(a *archive, leader int){
		"the leader is killed":   restart,
		"the follower is killed": func(a *archive, _ int) { restart(a, 2) },
		"the leader changes": func(a *archive, leader int) {
			r, _ := a.node(leader).probe().Replica(0)
			a.within(time.Minute, "another leader", func() bool {
				return !r.IsLeader() || a.node(leader).probe().Transfer(a.Context(), r.Group) == nil
			})
		},
	}
	for name, fault := range faults {
		for step, after := range map[string]time.Duration{"removal": 0, "drop": time.Second, "transfer": 7 * time.Second} {
			t.Run(name+" during the "+step, func(t *testing.T) {
				withArchive(t, 3, 1, func(a *archive) {
					a.missDeletion(roomForOneCopy, 2)
					leader := a.leader()
					a.net.Degrade(host(leader), 0, 100*time.Millisecond) // the removal then takes longer than a look
					a.Start(2)
					a.within(refillWithin, "the removal", func() bool { return a.voters() == 2 })
					a.Heal()
					time.Sleep(after)
					fault(a, leader)
					a.wantCaughtUp()
					a.wantEmptied(2, 1)
				})
			})
		}
	}
}

func TestASplitWaitsForARefill(t *testing.T) {
	for name, leaves := range map[string]func(*archive) bool{
		"before the split":      func(*archive) bool { return true },
		"with the shared files": func(a *archive) bool { return len(a.node(2).Catalog.Current().Partitions) == 2 },
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, 3, 1, func(a *archive) {
				a.partitions = 2
				_, err := a.node(0).Control.Split(a.Context(), protocol.SplitRequest{Partitions: 2})
				a.wrong(err)
				a.within(time.Minute, "the moment to leave", func() bool { return leaves(a) })
				a.Crash(2)
				a.missDeletion(roomForOneCopy, 2)
				a.Start(2)
				a.wantCaughtUp()
			})
		})
	}
}

func TestARestartKeepsTheSpaceThatItsReplayNeeds(t *testing.T) {
	withArchive(t, 3, 1, func(a *archive) {
		a.writeLongLog()
		for i := range a.machines {
			a.Crash(i)
		}
		used := bytesUnder(a.dataOf(2))
		a.Start(2) // alone, it cannot replay
		a.within(time.Minute, "an open replica", func() bool {
			_, open := a.node(2).probe().Replica(0)
			return open
		})
		for size, want := range map[int64]bool{used - longLogBytes/4: true, used + longLogBytes/2: false} {
			a.disks[2].size.Store(size)
			time.Sleep(5 * time.Second)
			store := a.node(2).probe().Store()
			if err := store.Writable(); err != nil || store.Full() != want {
				a.Errorf("%d bytes, of which %d were used before the restart: got %v and full: %v, want full: %v", size, used, err, store.Full(), want)
			}
		}
	})
}
