package simulation

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/raftstore/disk"
)

// syncPhase is a period in which syncs take a certain time.
type syncPhase struct{ sync, lasts time.Duration }

const throttledSync = 600 * time.Millisecond

// commonStalls happen to all disks of a cluster alike.
var commonStalls = map[string][]syncPhase{
	"one long sync among slow ones": {{throttledSync, 12 * time.Second}, {3 * time.Second, 3 * time.Second}, {throttledSync, truthWithin}},
	"a hang that ends":              {{nemesis.Forever, 13 * time.Second}, {0, truthWithin}},
	"a hang among slow syncs":       {{throttledSync, 12 * time.Second}, {nemesis.Forever, 13 * time.Second}, {throttledSync, truthWithin}},
}

// onOneRentedDisk is onRentedDisks for a single node.
func onOneRentedDisk(t *testing.T, test func(rentedSite)) {
	inSim(t, func(_ *testing.T, world *sim) {
		s := rentedSite{site{world, 1}, make([]rentedDisk, 1)}
		s.machines = s.machines[:1]
		s.wrapFS = func(_ int, fs disk.FS) disk.FS { return delayedFS{fs, &s.disks[0].delay} }
		defer s.DelaySyncs(0, 0)
		s.start(0)
		s.within(time.Minute, "a ready node", func() bool { return s.node(0).CheckServing() == nil })
		test(s)
	})
}

func TestAStallOfAllDisksLeavesEveryNodeReady(t *testing.T) {
	for name, phases := range commonStalls {
		play := func(s rentedSite) {
			defer s.keepPublishing()()
			for _, phase := range phases {
				for i := range s.storage {
					s.DelaySyncs(i, phase.sync)
				}
				s.wantAllReadyFor(phase.lasts)
			}
		}
		t.Run(name+"/one node", func(t *testing.T) { onOneRentedDisk(t, play) })
		t.Run(name+"/three nodes", func(t *testing.T) {
			if testing.Short() {
				t.Skip("plays minutes of whole nodes")
			}
			onRentedDisks(t, 1, play)
		})
	}
}

func TestAFailingDiskAmongSlowOnesMakesOnlyItsNodeUnready(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for _, sync := range []time.Duration{3 * time.Second, nemesis.Forever} {
		t.Run(sync.String(), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				defer s.keepPublishing()()
				s.delayAll(throttledSync, 0, 1, 2)
				s.wantAllReadyFor(truthWithin)
				s.DelaySyncs(0, sync)
				time.Sleep(reactWithin)
				for i := range s.storage {
					if err := s.node(i).CheckServing(); (err != nil) != (i == 0) {
						s.Errorf("got the readiness %v on %s, want an error only on %s", err, s.name(i), s.name(0))
					}
				}
				s.DelaySyncs(0, throttledSync)
				time.Sleep(reactWithin)
				s.wantAllReadyFor(reactWithin)
			})
		})
	}
}

// TestReadinessSurvivesVaryingSyncs changes the speed of each disk at random. PUSHD_SEED is the first seed.
func TestReadinessSurvivesVaryingSyncs(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	const ms, changes = time.Millisecond, 40
	syncs := []time.Duration{0, 100 * ms, throttledSync, throttledSync, 700 * ms, 1500 * ms, 3000 * ms, nemesis.Forever}
	first := number("PUSHD_SEED", 0)
	for seed := first; seed < first+3; seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			onRentedDisks(t, seed, func(s rentedSite) {
				defer s.keepPublishing()()
				var disks sync.WaitGroup
				defer disks.Wait()
				for i := range s.storage {
					chance := newChance(uint64(seed), uint64(10+i))
					disks.Go(func() {
						defer s.DelaySyncs(i, 0)
						for range changes {
							s.DelaySyncs(i, syncs[chance.IntN(len(syncs))])
							time.Sleep(time.Duration(1000+chance.IntN(4000)) * ms)
						}
					})
				}
				isReady := func(i int) bool { return s.node(i).CheckServing() == nil }
				for began := time.Now(); time.Since(began) < changes*3*time.Second; time.Sleep(100 * ms) {
					if !slices.ContainsFunc([]int{0, 1, 2}, isReady) {
						s.Fatalf("after %v, no storage node is ready: %v", time.Since(began), s.node(0).CheckServing())
					}
				}
			})
		})
	}
}
