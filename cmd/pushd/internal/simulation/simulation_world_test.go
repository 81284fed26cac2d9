package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/memnet"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

const (
	simFounders = 3
	simMachines = 4 // nodes at most
	simTopic    = "sim"
)

// sim is one history: the nodes, what happens to them, and who looks.
type sim struct {
	*testing.T
	*oracle.Timeline
	chance     *rand.Rand
	net        *memnet.Network
	dir        string
	partitions int
	steps      int
	pace       time.Duration                         // publishers pause so many times as long as in a busy history
	bulk       int                                   // events in a large batch
	edges      bool                                  // nodes after the founders hold no replicas
	packsAll   bool                                  // nodes pack every topic after each entry
	frail      int                                   // the machine whose disk may lose what it has
	damaged    bool                                  // and it has
	alike      bool                                  // all nodes are started with the addresses of the founders
	adjust     func(*Config)                         // changes the settings of nodes that start; may be nil
	wrapFS     func(machine int, fs disk.FS) disk.FS // changes the disk of nodes that start; may be nil
	flipped    map[string]string                     // by segment name, the suffix of its damaged file
	firstKept  map[string]uint64                     // the first offset that the policies keep, for topics with a past
	referee    referee
	ledger     *oracle.Ledger
	register   oracle.CompareAndSet
	endpoint   endpoint
	waits      *oracle.Waits
	witness    *witness.Witness // nil outside the random histories
	backups    *rand.Rand       // decides when the witness takes one
	stop       chan struct{}
	working    sync.WaitGroup

	mu       sync.Mutex // guards the machines' nodes and disks, ahead and asleep
	machines []simMachine
	ahead    map[int]time.Duration // wall clocks that are wrong, by machine
	asleep   time.Duration         // for how long all machines have been suspended
}

// aheadOf is how far a machine's wall clock is ahead.
func (s *sim) aheadOf(i int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ahead[i]
}

// simMachine is a host, with the node that runs there.
type simMachine struct {
	node        *simNode // nil: down
	disk        *memdisk.Volatile
	state       machineState
	incarnation int           // nodes that left it before
	wiped       bool          // its node has lost its disk
	fed         chan struct{} // closed when the node gets enough CPU again; nil: it does
}

type machineState byte

const (
	machineFree    machineState = iota
	machineTaken                // by a member, up or down
	machineLeaving              // by one that is to leave for good
)

func newSim(t *testing.T, seed uint64, dir string) *sim {
	s := &sim{
		T: t, Timeline: oracle.NewTimeline(), chance: newChance(seed, 1), net: memnet.New(), dir: dir, partitions: 1, steps: 6, pace: 5, bulk: 40, stop: make(chan struct{}), machines: make([]simMachine, simMachines),
		ledger: oracle.NewLedger(), waits: &oracle.Waits{}, frail: int(seed % simFounders), referee: referee{led: map[[2]uint64]string{}}, flipped: map[string]string{},
		packsAll: seed%4 < 2,
	}
	if seed%5 == 0 {
		s.pace, s.bulk = 1, 250
	}
	if seed%10 == 0 {
		s.partitions, s.steps = 3, 10
	}
	return s
}

// inSim runs a test in a simulation, where only the test makes things happen.
func inSim(t *testing.T, test func(t *testing.T, s *sim)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, 1, dir)
		defer s.end()
		test(t, s)
	})
}

// found starts the first nodes.
func (s *sim) found() {
	s.Helper()
	for i := range simFounders {
		s.start(i)
	}
	s.within(time.Minute, "all nodes ready with three voters everywhere", s.whole)
}

func (s *sim) end() {
	if s.witness != nil {
		s.witness.Stop()
	}
	select {
	case <-s.stop:
	default:
		s.stopWork()
	}
	if s.Failed() {
		s.Logf("what happened:\n%s", s.Timeline)
	}
	for i := range s.machines {
		s.Crash(i)
	}
	s.endpoint.close()
	time.Sleep(2 * time.Minute) // memberlist's probes outlive its Shutdown
}

func (s *sim) node(i int) *simNode {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.machines[i].node
}

type Config = node.Config

// simNode is a running node, with its parts.
type simNode struct {
	*node.Node
	node.Probe
}

func startNode(ctx context.Context, cfg Config) (*simNode, error) {
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &simNode{n, n.Probe()}, nil
}

func (n *simNode) probe() control.Probe { return n.Control.Probe() }

func (s *sim) set(i int, n *simNode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machines[i].node = n
}

// up lists the machines whose nodes run.
func (s *sim) up() (list []int) {
	for i := range s.machines {
		if s.node(i) != nil {
			list = append(list, i)
		}
	}
	return list
}

func host(i int) string { return fmt.Sprintf("10.0.0.%d", i+1) }

// others are the hosts beside one.
func (s *sim) others(i int) (list []string) {
	for other := range s.machines {
		if other != i {
			list = append(list, host(other))
		}
	}
	return list
}

func (s *sim) name(i int) string { return fmt.Sprintf("n%d-%d", i+1, s.machines[i].incarnation) }

func (s *sim) dataOf(i int) string { return filepath.Join(s.dir, s.name(i)) }

// config is how the node of a machine runs, at a host.
func (s *sim) config(i int, at, dir string, fs disk.FS) Config {
	if s.wrapFS != nil {
		fs = s.wrapFS(i, fs)
	}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return s.net.Dial(ctx, at, addr)
	}
	cfg := Config{
		NodeName: s.name(i), DataDir: dir, Partitions: s.partitions, InsecureCluster: true, InsecureNoAuth: true, WebhookAllowHTTP: true, WebhookAllowPrivate: true, WebhookNoVerify: true,
		ClientAddr: at + ":7340", PeerAddr: at + ":7341", GossipAddr: at + ":7342", Log: slog.New(slog.DiscardHandler),
		Machine: node.Machine{
			Listen: s.net.Listen, Transport: s.net.Transport(at + ":7342"), Dial: dial,
			Endpoints: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }},
			Store:     func(o *raftstore.Options) { o.SegmentBytes, o.FS, o.Frugal = 256<<10, fs, s.packsAll },
			Broker:    func(o *broker.Options) { o.PackAllTopics = s.packsAll },
			Clocks:    s.clocksOf(i),
		},
	}
	if s.edges && i >= simFounders {
		cfg.Role = placement.RoleEdge
	}
	if s.alike {
		cfg.Join = []string{host(0) + ":7342", host(1) + ":7342", host(2) + ":7342"}
	} else if machine := &s.machines[i]; i > 0 || machine.incarnation > 0 || machine.wiped || at != host(i) {
		for _, other := range s.others(i) {
			cfg.Join = append(cfg.Join, other+":7342")
		}
	}
	if s.adjust != nil {
		s.adjust(&cfg)
	}
	return cfg
}

// start runs the node of a machine, a new one if it is free.
func (s *sim) start(i int) {
	s.Helper()
	machine := &s.machines[i]
	machine.disk = memdisk.NewVolatile(newChance(s.chance.Uint64(), 1))
	cfg := s.config(i, host(i), s.dataOf(i), machine.disk)
	n, err := startNode(s.Context(), cfg)
	if err != nil && machine.state == machineLeaving && strings.Contains(err.Error(), "removed from cluster") {
		s.vacate(i)
		return
	}
	if err != nil {
		s.Fatalf("start %s: %v", cfg.NodeName, err)
	}
	s.Note("%s starts", cfg.NodeName)
	if s.set(i, n); machine.state == machineFree {
		machine.state = machineTaken
	}
	if s.witness != nil {
		s.witness.Visit(i)
	}
}

func (s *sim) vacate(i int) {
	s.machines[i].state = machineFree
	s.machines[i].incarnation++
	s.machines[i].wiped = false
}

// look finds nodes that have ended: one that was to leave may, and one whose disk was damaged is started again.
func (s *sim) look(i int) {
	n := s.node(i)
	if n == nil {
		return
	}
	select {
	case err := <-n.Fatal:
		s.Note("%s ends: %v", s.name(i), err)
		s.Crash(i)
		switch {
		case errors.Is(err, control.ErrRemoved) && s.machines[i].state == machineLeaving:
			s.vacate(i)
		case i == s.frail && s.damaged:
			s.start(i)
		default:
			s.Fatalf("%s ended: %v", s.name(i), err)
		}
	default:
	}
}

// whole reports whether all who are to leave have left, all others are ready, and every group has
// the voters that it ought to have.
func (s *sim) whole() bool {
	members := 0
	for i := range s.machines {
		s.look(i)
		switch machine := &s.machines[i]; {
		case machine.state == machineLeaving:
			return false
		case machine.state == machineTaken:
			if members++; machine.node == nil || machine.node.CheckReady() != nil {
				return false
			}
		}
	}
	for _, i := range s.up() {
		n := s.node(i)
		catalog := n.Catalog.Current()
		if len(catalog.Nodes) != members || len(catalog.Partitions) != max(s.partitions, catalog.SplitTo) {
			return false
		}
		for _, replicas := range catalog.Partitions {
			if len(replicas) != simFounders {
				return false
			}
		}
		for _, g := range n.probe().Report().Groups {
			voters := 0
			for _, r := range g.Replicas {
				if r.Voter {
					voters++
				}
			}
			if g.Leader == "" || voters != simFounders || g.Group != datadir.CatalogGroup && len(g.Replicas) != simFounders {
				return false
			}
		}
	}
	return true
}

// state tells what the nodes think.
func (s *sim) state() string {
	var b strings.Builder
	for i := range s.machines {
		n := s.node(i)
		fmt.Fprintf(&b, "machine %d, state %d", i+1, s.machines[i].state)
		if n == nil {
			fmt.Fprintln(&b, ": down")
			continue
		}
		fmt.Fprintf(&b, ": %s %s: ready: %v\n", s.name(i), n.Dir.NodeID, n.CheckReady())
		for _, peer := range n.Gossip.Nodes() {
			fmt.Fprintf(&b, "  sees %s %s\n", peer.Name, peer.State)
		}
		fmt.Fprintf(&b, "  catalog %v %v removed %v\n", n.Catalog.Current().Partitions, n.Catalog.Current().Nodes, n.Catalog.Current().Removed)
		for _, g := range n.probe().Report().Groups {
			fmt.Fprintf(&b, "  %+v\n", g)
		}
		fmt.Fprintf(&b, "  catalog's log up to %d; followers %+v at %v\n", n.probe().CatalogGroup().LastIndex(), n.probe().CatalogGroup().Progress(), time.Now())
	}
	return b.String()
}

func (s *sim) within(limit time.Duration, what string, ok func() bool) {
	s.Helper()
	for start := time.Now(); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Since(start) > limit {
			s.Fatalf("not within %v: %s\n%s", limit, what, s.state())
		}
	}
}

// leader is where the leader of the first partition is.
func (s *sim) leader() (leader int) {
	s.Helper()
	s.within(time.Minute, "a leader", func() bool {
		leader = -1
		for _, i := range s.up() {
			if r, ok := s.node(i).probe().Replica(0); ok && r.IsLeader() {
				leader = i
			}
		}
		return leader >= 0
	})
	return leader
}

// topicOf is a topic of a partition.
func (s *sim) topicOf(partition uint16) string {
	for i := 0; ; i++ {
		name := fmt.Sprint("topic-", i)
		if s.node(0).Catalog.Current().PartitionOf(name) == partition {
			return name
		}
	}
}
