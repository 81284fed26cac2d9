package simulation

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

// A history is 1/256 of the real size, in the real time.
const (
	turnoverScale      = 256
	turnoverSegment    = 64 * mib / turnoverScale
	turnoverLogSegment = 16 * mib / turnoverScale
	turnoverSnapshot   = 32 * mib / turnoverScale

	quietFor    = 64 * time.Second // longer than the period of any routine work
	longestRest = 10 * time.Minute // of housekeeping
	erasedAfter = 2 * time.Minute  // a lone deletion
)

// TestHousekeepingStaysWithinItsBudget plays random workloads on whole nodes with small segments, and judges what their
// disks see by the bounds in turnover_bounds_test.go. PUSHD_SEED is the first seed, and PUSHD_TURNOVER_SEEDS their number.
func TestHousekeepingStaysWithinItsBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("a history plays minutes of whole nodes")
	}
	percent := debug.SetGCPercent(400)
	defer debug.SetGCPercent(percent)
	processors := runtime.GOMAXPROCS(1) // virtual time advances faster without idle threads
	defer runtime.GOMAXPROCS(processors)
	first := number("PUSHD_SEED", 1)
	for seed := first; seed < first+number("PUSHD_TURNOVER_SEEDS", 8); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			dir, err := os.MkdirTemp(memoryDir(), "pushd-turnover-")
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			synctest.Test(t, func(t *testing.T) {
				s := newSim(t, uint64(seed), dir)
				defer s.end()
				h := newTurnoverHistory(s, drawTurnoverPlan(newChance(uint64(seed), 3)))
				defer h.api.Close()
				h.play()
			})
		})
	}
}

// turnoverHistory is a load on metered disks.
type turnoverHistory struct {
	turnoverLoad
	meters       []*meter // by node
	began        time.Time
	mostRetained int64 // bytes, at the end of any turn
}

func newTurnoverHistory(s *sim, plan turnoverPlan) *turnoverHistory {
	s.Logf("%+v", plan)
	h := &turnoverHistory{turnoverLoad: turnoverLoad{finiteCluster: &finiteCluster{sim: s}, plan: plan, kept: map[string]uint64{}}, began: time.Now()}
	s.partitions = plan.partitions
	s.wrapFS = func(i int, fs disk.FS) disk.FS { return meteredFS{fs, h.meters[i]} }
	s.adjust = func(cfg *Config) {
		store := cfg.Machine.Store
		cfg.SnapshotBytes = turnoverSnapshot
		cfg.Machine.Broker = func(o *broker.Options) { o.SegmentBytes, o.ScrubRate = turnoverSegment, -1 }
		cfg.Machine.Store = func(o *raftstore.Options) {
			store(o)
			o.SegmentBytes = turnoverLogSegment
		}
	}
	for i := range plan.nodes {
		h.meters = append(h.meters, &meter{dir: s.dataOf(i), size: plan.diskBytes(), largest: map[string]int64{}})
		s.start(i)
	}
	h.awaitNodes()
	var err error
	h.api, err = client.New(client.Options{
		Servers: []string{"http://" + host(0) + ":7340"},
		Dial:    func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) },
	})
	h.must(err)
	return h
}

func (h *turnoverHistory) awaitNodes() {
	h.within(time.Minute, "all nodes ready", func() bool {
		if h.plan.nodes > 1 {
			return h.whole()
		}
		h.look(0)
		return h.node(0).CheckReady() == nil
	})
}

// play has four turns: one that fills the retention, an early one, one with faults, and a late one.
func (h *turnoverHistory) play() {
	h.prepare()
	h.turn()
	early := h.turn()
	h.disturb()
	late := h.turn()
	h.wantLevel(early, late)
	h.settle()
	h.wantWritesWithinBudget()
	h.wantUseWithinBounds()
	h.wantAccountsWhole()
}

// turn runs the load, which must be accepted, and returns what each node wrote meanwhile.
func (h *turnoverHistory) turn() (written []int64) {
	before := h.totals()
	for n := range turnSteps {
		err := h.step()
		for i := range h.meters {
			h.look(i)
		}
		if err != nil {
			h.Fatalf("WRONG: a publish was refused after %v: %v", time.Since(h.began), err)
		}
		if n%(shortAge/2) == 0 {
			h.totals()
		}
	}
	h.wantUseWithinBounds()
	written = h.totals()
	for i := range written {
		written[i] -= before[i]
	}
	return written
}

// totals measures the disks, and returns what each node has written so far.
func (h *turnoverHistory) totals() (list []int64) {
	for _, m := range h.meters {
		written, _ := m.read()
		list = append(list, written.total())
	}
	return list
}

func (h *turnoverHistory) disturb() {
	victim := h.chance.IntN(h.plan.nodes)
	if h.plan.fault == "missing follower" {
		h.Crash(victim)
		time.Sleep(spaceWithin) // for the elections
	}
	h.turn()
	h.Start(victim)
	h.awaitNodes()
	if h.plan.disk == "filled" {
		h.wantSparesToYield()
		h.leaveFree(5 * mib / turnoverScale)
	}
	if h.plan.fault == "restart" {
		h.Crash(victim)
		h.Start(victim)
	}
	if h.plan.disk == "filled" {
		time.Sleep(spaceWithin)
		h.wantServiceOnFullDisks()
		h.leaveFree(h.plan.diskBytes())
		time.Sleep(spaceWithin)
	}
	h.awaitNodes()
}

func (h *turnoverHistory) leaveFree(bytes int64) {
	for _, m := range h.meters {
		m.leave(bytes)
	}
}

// wantSparesToYield checks that idle logs give up their spare files before the disks are short of space.
func (h *turnoverHistory) wantSparesToYield() {
	h.leaveFree(h.plan.diskBytes() / 4)
	time.Sleep(3 * time.Second)
	for i, m := range h.meters {
		spares, _ := filepath.Glob(filepath.Join(m.dir, "wal", "*.free")) // the pattern is valid
		if len(spares) > 2 {
			h.Errorf("WRONG: node %d has %d spare log segments on a tight disk, want at most 2", i, len(spares))
		}
	}
}

// wantServiceOnFullDisks checks that the nodes run on, and refuse events only for lack of space.
func (h *turnoverHistory) wantServiceOnFullDisks() {
	for i := range h.meters {
		h.look(i)
	}
	err := h.send([]protocol.Publish{markedEvent(h.busy("app.user.", 0), 1)})
	if err != nil && protocol.CodeOf(err) != protocol.DiskFull {
		h.Fatalf("WRONG: a publish to a full disk: got %v, want success or %s", err, protocol.DiskFull)
	}
}

// settle ends the load, and waits until the deleted events are erased and no node has written for a while.
func (h *turnoverHistory) settle() {
	if h.plan.deletions == "lone" {
		h.removeAlone()
		if path := h.unerased(); path != "" {
			h.Fatalf("WRONG: %v after a lone deletion, %s has its events", erasedAfter, path)
		}
	}
	snapshotWait := time.Duration(h.plan.stateBytes()/int64(h.partitions)/restRate) * time.Second // of replaced files
	quiet := quietFor + snapshotWait
	began, lastWrite, written := time.Now(), time.Now(), h.totals()
	for time.Since(lastWrite) < quiet || h.unerased() != "" {
		if time.Since(began) > longestRest+erasedAfter+quiet {
			h.Fatalf("WRONG: %v after the load, the last write was %v ago, and the file with deleted events is %q", time.Since(began), time.Since(lastWrite), h.unerased())
		}
		time.Sleep(quietFor / 4)
		if now := h.totals(); !slices.Equal(now, written) {
			lastWrite, written = time.Now(), now
		}
	}
}

// removeAlone makes a deletion, and waits for its erasure. A small one follows the load's own compactions, so that its
// cost can be told from theirs.
func (h *turnoverHistory) removeAlone() {
	if h.plan.removes != "account" {
		time.Sleep(quietFor)
	}
	before, _ := h.meters[0].read()
	h.remove()
	time.Sleep(erasedAfter)
	if after, _ := h.meters[0].read(); h.plan.removes != "account" {
		h.wantAtMost(0, "copied for one small deletion", after.copied-before.copied, smallDeletionBytes)
	}
}
