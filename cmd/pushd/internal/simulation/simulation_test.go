package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/integration/witness"
)

// figures are those of all histories.
type figures struct {
	waits     oracle.Waits
	histories atomic.Int64
	acked     atomic.Int64
	split     atomic.Int64 // histories in which a fault struck during a split
	witnessed witness.Counts
}

// TestClustersSurviveWhatHappensToThem plays random histories of whole nodes, in
// fake time on a network in memory, while events are published, read and sent to
// a webhook, and the clients of package witness run. Package nemesis lists what happens, package oracle what must hold.
// PUSHD_SEEDS sets how many, PUSHD_SEED the first one. One in five is busy, and one
// in ten has more partitions and lasts longer. One in four runs on an aged cluster.
// Every other one misses index pages, and half of either kind pack all topics after each entry.
// One in six splits its partitions, or every one with PUSHD_SPLITS=1, and then ends one fault after its last split.
// Beyond the seeds of make release-check, one in seven has bursts of jobs above the default retention; with PUSHD_BURSTS=1 all do.
// Bursts with missed pages can take minutes: each miss repeats a step that reads thousands of open events.
func TestClustersSurviveWhatHappensToThem(t *testing.T) {
	seeds, first := 20, number("PUSHD_SEED", 1)
	if testing.Short() {
		seeds = 2
	}
	seeds = number("PUSHD_SEEDS", seeds)
	percent := debug.SetGCPercent(400) // histories have small heaps and allocate quickly
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	all := &figures{}
	t.Cleanup(func() { // go test shows it with -v, or for the package of the current directory
		fmt.Printf("%d histories, %d with a fault during a split, %d events acknowledged; %s. The longest wait for an acknowledgement at a healthy node:\n%s", all.histories.Load(), all.split.Load(), all.acked.Load(), &all.witnessed, &all.waits)
	})
	workers := min(runtime.GOMAXPROCS(0), 4) // more could fill the 64 MB that a container has in /dev/shm
	for worker := range workers {
		t.Run(fmt.Sprint("worker-", worker), func(t *testing.T) {
			t.Parallel()
			for seed := first + worker; seed < first+seeds; seed += workers {
				t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { simulate(t, uint64(seed), all) })
			}
		})
	}
}

func number(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return otherwise
}

func simulate(t *testing.T, seed uint64, all *figures) {
	// In memory, since the disk's time is not fake: what it does to a node is raftstore's and the power cuts' to test.
	dir, err := os.MkdirTemp(memoryDir(), "pushd-sim-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Logf("the nodes' data and logs are kept in %s\nplay it again: PUSHD_SEED=%d PUSHD_SEEDS=1", dir, seed)
			return
		}
		_ = os.RemoveAll(dir)
	}()
	synctest.Test(t, func(t *testing.T) { play(t, seed, dir, all) })
}

func memoryDir() string {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		return "/dev/shm"
	}
	return "" // the default
}

// play is one history.
func play(t *testing.T, seed uint64, dir string, all *figures) {
	time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // nodes reject a revocation from the year 2000
	s := newSim(t, seed, dir)
	s.waits = &all.waits
	defer s.end()
	missesPages := seed%2 == 1
	if missesPages {
		t.Cleanup(forceMisses(dir, seed))
	}
	s.requireKeys()
	s.found()
	s.referee.settled.Store(true)
	if seed%4 == 1 {
		s.age()
	}
	s.work(seed)
	s.startWitness(seed, &all.witnessed)
	var splits *simSplits
	if seed%6 == 3 || number("PUSHD_SPLITS", 0) == 1 {
		if splits = startSplits(s, seed); s.chance.IntN(2) == 0 {
			s.addFourthNode(t)
		}
	}
	for range s.steps {
		if splits != nil && !splits.begin() && number("PUSHD_SPLITS", 0) == 1 {
			break
		}
		if missesPages && splits == nil { // a split ends them itself
			s.endSegments()
		}
		s.step()
		if t.Failed() {
			return
		}
	}
	s.net.Heal()
	for i := range s.machines {
		s.Start(i)
	}
	s.within(2*time.Minute, "the cluster whole again", func() bool { return s.whole() && !s.node(s.up()[0]).Catalog.Current().SplitUnfinished() })
	if seed%4 == 2 {
		s.restartCutOff(s.up()[0])
	}
	s.within(time.Minute, "one map at all nodes", s.oneMap)
	s.witness.Finish()
	s.stopWork()
	s.wantAll()
	s.wantRetained()
	if splits != nil {
		splits.wantEverythingRead()
		all.split.Add(int64(min(splits.struck, 1)))
	}
	s.wantOwners()
	all.histories.Add(1)
	all.acked.Add(int64(s.ledger.Count()))
}

// addFourthNode starts a node that lacks some replicas, and so reads through feeds.
func (s *sim) addFourthNode(t *testing.T) {
	s.start(simFounders)
	// Until it has joined, removing a founder would leave only two nodes.
	for deadline := time.Now().Add(time.Minute); !s.whole(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the fourth node did not join")
		}
	}
}

// step has something go wrong, mends it after a while, and lets some time pass.
func (s *sim) step() {
	up := s.up()
	list := nemesis.Of(s)
	f, node := list[s.chance.IntN(len(list))], up[s.chance.IntN(len(up))]
	whole := s.whole()
	if f.Damage {
		if node = s.frail; s.node(node) == nil || s.machines[node].state != machineTaken {
			return
		}
		s.damaged = true
		s.referee.settled.Store(false) // its replicas lose their votes until they are filled again
	}
	s.sometimesBackUp(node)
	s.strike(f, node, whole)
	for i := range s.machines {
		s.look(i)
	}
}

// strike has a fault strike a node, mends it after a while, and lets some time pass. It returns the longest wait for an
// acknowledgement at a healthy node, if that is to be measured.
func (s *sim) strike(f nemesis.Fault, node int, measured bool) (longest time.Duration) {
	other := (node + 1 + s.chance.IntN(len(s.machines)-1)) % len(s.machines)
	end := func() time.Duration { return 0 }
	s.Note("%s: %s", s.name(node), f.Name)
	s.waits.Struck(f.Name)
	if measured && !f.All {
		end = s.measure(f, node, other)
	}
	mend := f.Strike(s, node, other)
	s.pause(8 * time.Second)
	s.Note("%s: mended", s.name(node))
	if mend(); measured && f.All {
		end = s.measure(f, node, other)
	}
	s.pause(5 * time.Second)
	return end()
}

// pause lets some time pass.
func (s *sim) pause(most time.Duration) { time.Sleep(time.Duration(s.chance.Int64N(int64(most)))) }

func newChance(seed, stream uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, stream)) }
