//go:build ci

package memory

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

const (
	mixTime         = 6 * time.Second // for which a mix runs before its operation, and again after it
	mixesPerCluster = 5               // since filling one takes longer than a mix

	// loadedCatchUp is for how long a mix runs beside an operation. A node catches up only if it copies faster than clients
	// publish, and a mix takes all the CPU that it gets.
	loadedCatchUp = harness.SlowWithin
)

// baseline is the program of an earlier release, or "".
var baseline = os.Getenv("PUSHD_BASELINE")

// operation is what an operator or a fault does to a loaded cluster.
type operation struct {
	name string
	do   func(*site, *rand.Rand)
}

var operations = []operation{
	{"a crash", func(s *site, r *rand.Rand) { s.nodes[r.IntN(len(s.nodes))].restart(syscall.SIGKILL) }},
	{"a restart", func(s *site, r *rand.Rand) { s.nodes[r.IntN(len(s.nodes))].restart(syscall.SIGTERM) }},
	{"a crash of all", func(s *site, _ *rand.Rand) {
		s.wantAlive()
		for _, n := range s.nodes {
			n.Kill()
		}
		harness.ServeAll(s.processes)
	}},
	{"a rebuild", func(s *site, r *rand.Rand) {
		n := s.nodes[r.IntN(len(s.nodes))]
		n.wantAlive()
		n.Kill()
		for _, path := range n.Files("wal") {
			_ = os.RemoveAll(path)
		}
		n.Serve()
	}},
	{"transfers", func(s *site, r *rand.Rand) {
		to := s.nodes[r.IntN(len(s.nodes))].Name
		for p := range s.partitions {
			s.call(s.Context(), http.MethodPost, fmt.Sprintf("/v1/cluster/partitions/%d/transfer", p), fmt.Sprintf(`{"to":%q}`, to))
		}
	}},
	{"a split", func(s *site, _ *rand.Rand) { // which may be refused
		if baseline != "" { // it would get partitions to lead
			return
		}
		s.Logf("split: %.100s", s.call(s.Context(), http.MethodPost, "/v1/cluster/split", fmt.Sprintf(`{"partitions":%d}`, 2*s.partitions)))
	}},
}

func number(name string, otherwise int) int {
	n, _ := strconv.Atoi(os.Getenv(name))
	return cmp.Or(n, otherwise)
}

// TestNoMixOfLoadsKillsANode fills three nodes of PUSHD_MIB (256), and then runs PUSHD_MIXES seeded mixes of loads and an
// operation on them. With PUSHD_BASELINE, one follower is that program, and has no limit.
func TestNoMixOfLoadsKillsANode(t *testing.T) {
	mixes := number("PUSHD_MIXES", 0)
	if mixes == 0 {
		t.Skip("takes half a minute per mix; make memory runs it")
	}
	harness.ReadyWithin, harness.HTTPClient.Timeout = loadedCatchUp+harness.SlowWithin, harness.SlowWithin
	for i := range (mixes + mixesPerCluster - 1) / mixesPerCluster {
		seed := number("PUSHD_SEED", 1) + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			runMixes(t, rand.New(rand.NewPCG(uint64(seed), 0)))
		})
	}
}

func runMixes(t *testing.T, r *rand.Rand) {
	mib := number("PUSHD_MIB", 256)
	partitions := []int{2, 3, 3, 6, 12}[r.IntN(5)] // with 2, a second copy takes the most
	if baseline != "" {
		partitions = 2 // the cluster spreads its leaders evenly
	}
	s := newSite(t, partitions, mib, mib, mib)
	if baseline != "" {
		s.nodes[2].Program, s.nodes[2].mib = baseline, 16*mib
	}
	harness.ServeCluster(s.processes)
	if baseline != "" {
		s.leadWithThisBuild()
	}
	s.createExistingTopics()
	check := s.addBystander()
	s.runFor(mixTime, spreadEvents) // an empty node does not economize

	filling := [][]load{{longTopics}, {longTopics}, {longTopics, scheduledEvents}, {longTopics, eventIDs}}[r.IntN(4)]
	t.Logf("%d partitions are filled with %q", s.partitions, names(filling))
	s.runUntilRefused(filling...)
	for range mixesPerCluster {
		s.runMix(r)
	}
	s.wantRecovery()
	check()
	s.wantAlive()
}

func (s *site) runMix(r *rand.Rand) {
	all := []load{
		longTopics, uuidTopics, scheduledEvents, eventIDs, producers, largeEvents, spreadEvents, compressedEvents, coldReads,
		deletions, backups, leases, failingWebhooks(190, 24), failingWebhooks(20, 1),
	}
	if baseline != "" { // while an operation makes it a leader, it opens more events than a small successor can load
		all[len(all)-2] = failingWebhooks(20, 24)
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	mix, op := all[:2+r.IntN(3)], operations[r.IntN(len(operations))]
	s.Logf("%q with %s", names(mix), op.name)
	stop := s.start(mix...)
	s.runFor(mixTime)
	relief := time.AfterFunc(loadedCatchUp, stop)
	s.perform(op, r)
	wasLoaded := relief.Stop()
	if !wasLoaded {
		s.Logf("%s ended only after the mix", op.name)
	}
	s.runFor(mixTime)
	stop()
	for _, l := range mix {
		if l.finish != nil {
			l.finish(s)
		}
	}
}

// perform runs an operation beside the loads. An earlier release refuses nothing as a leader, and any operation can make it
// one, so with a baseline the batches wait until it is a follower again.
func (s *site) perform(op operation, r *rand.Rand) {
	if baseline != "" {
		s.publishing.Lock()
		defer s.publishing.Unlock()
	}
	began := time.Now()
	op.do(s, r)
	s.Logf("%s took %v", op.name, time.Since(began).Round(time.Second))
	if baseline != "" {
		s.leadWithThisBuild()
	}
}

// leadWithThisBuild gives a partition to each of the first two nodes, and waits until it has stayed so.
func (s *site) leadWithThisBuild() {
	const stable = 3 * time.Second
	node, changed := s.processes[0], time.Now()
	node.Wait("leaders of this build", func() error {
		status, err := node.Status()
		if err != nil {
			return err
		}
		for _, p := range status.Partitions {
			if to := s.nodes[p.ID].Name; p.Leader != to {
				s.call(s.Context(), http.MethodPost, fmt.Sprintf("/v1/cluster/partitions/%d/transfer", p.ID), fmt.Sprintf(`{"to":%q}`, to))
				changed = time.Now()
			}
		}
		if time.Since(changed) < stable {
			return fmt.Errorf("got the partitions %+v", status.Partitions)
		}
		return nil
	})
}

func names(loads []load) (list []string) {
	for _, l := range loads {
		list = append(list, l.name)
	}
	return list
}
