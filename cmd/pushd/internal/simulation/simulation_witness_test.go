package simulation

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/witness"
)

const (
	witnessHost     = "10.0.1.2" // which no fault touches
	witnessEndpoint = witnessHost + ":80"
	ciSeeds         = 40 // make release-check plays these, so they leave out the costly clients
)

// requireKeys makes the nodes that start from now on accept only the witness's keys.
func (s *sim) requireKeys() {
	keys := filepath.Join(s.dir, "keys.jsonl")
	if err := witness.WriteKeys(keys); err != nil {
		s.Fatal(err)
	}
	s.adjust = func(c *Config) { c.InsecureNoAuth, c.AuthKeysFile = false, keys }
}

func (s *sim) startWitness(seed uint64, counts *witness.Counts) {
	s.backups = newChance(seed, 7)
	var snapshot func()
	if seed%2 == 0 { // aged clusters have to keep their own snapshots
		snapshot = s.snapshotGroups
	}
	endpoint, err := s.net.Listen(witnessEndpoint)
	if err != nil {
		s.Fatal(err)
	}
	o := s.witnessOptions(seed, counts)
	o.Snapshot, o.Endpoint = snapshot, endpoint
	o.Long, o.Bursts = seed > ciSeeds, seed > ciSeeds && seed%7 == 0 || number("PUSHD_BURSTS", 0) == 1
	s.witness = witness.Start(o)
}

func (s *sim) witnessOptions(seed uint64, counts *witness.Counts) witness.Options {
	return witness.Options{
		Nodes: simMachines, Seed: seed, Pause: 500 * time.Millisecond, Patience: 30 * time.Second, Wrong: s.wrong, Counts: counts,
		Node: func(i int) (string, bool) { return "http://" + host(i) + ":7340", s.node(i) != nil },
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) },
	}
}

func (s *sim) snapshotGroups() {
	time.Sleep(200 * time.Millisecond) // followers apply what is committed
	for _, i := range s.up() {
		s.wrong(s.node(i).probe().CatalogGroup().Snapshot()) // with it, a node opens its partitions before any election
		for _, r := range s.node(i).probe().Replicas() {
			_ = r.Snapshot() // a partition may have nothing new
		}
	}
}

// restartCutOff keeps a node at its snapshots for a while. Otherwise, an election and a replay take almost no simulated
// time, and no request falls between them.
func (s *sim) restartCutOff(i int) {
	s.witness.DeleteAfterSnapshot(i) // an erasure may have replaced the first snapshots
	s.Note("%s: restart while cut off", s.name(i))
	s.Crash(i)
	s.net.Cut([]string{host(i)}, s.others(i))
	s.Start(i)
	known := clock.Reading{State: clock.Known, Storage: true, Time: time.Now(), At: time.Now()}
	s.node(i).Clock.Settle([]clock.Reading{known}, 0) // just before the cut, so that it opens its partitions
	s.within(10*time.Second, "open partitions on the node that is cut off", func() bool { return hasOpenedPartitions(s.node(i)) })
	time.Sleep(node.CatalogWait) // for which it accepts no connection
	s.witness.Visit(i)
	time.Sleep(time.Second)
	s.Heal()
	s.within(time.Minute, "the cluster whole after the restart", s.whole)
}

// hasOpenedPartitions reports whether a node has opened all that its catalog assigns to it. A node that finds its log damaged
// starts without a catalog, and one that finds a replica damaged keeps it closed until it sees a leader.
func hasOpenedPartitions(n *simNode) bool {
	problems := strings.Join(n.probe().Report().Problems, "\n")
	for p, replicas := range n.Catalog.Current().Partitions {
		waits := strings.Contains(problems, "keeps its damaged files") && strings.Contains(problems, fmt.Sprint("partition ", p))
		if _, open := n.probe().Replica(uint16(p)); !open && !waits && slices.Contains(replicas, n.Dir.NodeID) {
			return false
		}
	}
	return true
}

// sometimesBackUp takes a backup through a node that a fault is about to strike: during the fault, or soon after it.
func (s *sim) sometimesBackUp(node int) {
	if s.backups.IntN(3) == 0 {
		s.witness.Backup(node, time.Duration(s.backups.Int64N(int64(6*time.Second))))
	}
}
