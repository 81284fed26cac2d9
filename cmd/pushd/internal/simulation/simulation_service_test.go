package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore"
)

const (
	truthWithin      = 30 * time.Second
	siteReplaceAfter = time.Minute
	outageFor        = 2 * time.Minute
	reactWithin      = 10 * time.Second // after which publishes at a sound majority take
	promptWithin     = 2 * time.Second  // at most so long
)

// site is a simulation of storage nodes in three zones, and one edge node.
type site struct {
	*sim
	storage int
}

func (s site) Zone(i int) string {
	if i == s.storage {
		return ""
	}
	return string(rune('a' + i%3))
}

func (s site) ClosePeerPort(from, to int) { s.net.BlockStreams(host(from), host(to)+":7341") }

func (s site) BlockUDP(i int) { s.net.BlockPackets(host(i) + ":7342") }

// TestServiceSurvivesLastingFaults leaves one outage in place for minutes. Clients that never retry must succeed at all
// other nodes, and the status must tell the truth. Consecutive seeds go through the outages. One history in four has six
// storage nodes, so that a lost one is replaced, slowly. PUSHD_SERVICE_SEEDS sets how many are played.
func TestServiceSurvivesLastingFaults(t *testing.T) {
	outages := nemesis.Outages(site{})
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	first := number("PUSHD_SEED", 0)
	for seed := first; seed < first+number("PUSHD_SERVICE_SEEDS", 5); seed++ {
		t.Run(fmt.Sprint("seed-", seed, " ", outages[seed%len(outages)].Name), func(t *testing.T) {
			t.Parallel()
			inSim(t, func(_ *testing.T, world *sim) {
				world.chance = newChance(uint64(seed), 1)
				s := site{world, 3}
				if seed%4 == 0 {
					s.storage = 6
				}
				s.build()
				s.serveThrough(nemesis.Outages(s)[seed%len(outages)], s.chance.IntN(s.storage), outageFor)
			})
		})
	}
}

// TestServiceSurvivesElections lets short outages strike while busy clients have requests in flight.
func TestServiceSurvivesElections(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	seeds, first := 5, number("PUSHD_SEED", 6)
	for seed := first; seed < first+number("PUSHD_SERVICE_SEEDS", seeds); seed++ {
		outages := nemesis.Outages(site{})
		t.Run(fmt.Sprint("seed-", seed, " ", outages[seed%len(outages)].Name), func(t *testing.T) {
			t.Parallel()
			inSim(t, func(_ *testing.T, world *sim) {
				world.chance = newChance(uint64(seed), 1)
				s := site{world, 3}
				s.build()
				outage, struck := nemesis.Outages(s)[seed%len(outages)], s.chance.IntN(s.storage)
				s.net.Degrade(host(struck), 0, 10*time.Millisecond) // otherwise requests take no time
				service := s.startService(outage.Spared(s, struck), 100*time.Millisecond)
				defer service.Stop()
				service.WantProgress()
				s.pause(time.Second)
				s.Note("%s: %s", s.name(struck), outage.Name)
				mend := outage.Strike(s, struck, (struck+1)%s.storage)
				time.Sleep(6 * time.Second)
				service.WantProgress()
				mend()
				time.Sleep(3 * time.Second)
			})
		})
	}
}

func TestTheStatusNamesAnEdgeNodesClosedPort(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for i, outage := range nemesis.Outages(site{}) {
		if outage.Port != "" {
			t.Run(outage.Name, func(t *testing.T) {
				inSim(t, func(_ *testing.T, world *sim) {
					s := site{world, 3}
					s.build()
					s.serveThrough(nemesis.Outages(s)[i], s.storage, truthWithin)
				})
			})
		}
	}
}

func (s site) build() {
	s.machines, s.partitions = make([]simMachine, s.storage+1), s.storage
	s.requireKeys()
	withKeys := s.adjust
	s.adjust = func(c *Config) {
		withKeys(c)
		for i := range s.machines {
			if c.NodeName == s.name(i) {
				c.Zone = s.Zone(i)
			}
		}
		if c.Zone == "" {
			c.Role = placement.RoleEdge
		}
		c.ReplaceAfter = siteReplaceAfter
		store := c.Machine.Store
		c.Machine.Store = func(o *raftstore.Options) {
			store(o)
			o.SnapshotBytes = 16 << 10
			if s.wrapFS == nil { // a replica on a faulty disk misses too much for that
				o.TransferRate = 1 << 10
			}
		}
	}
	for i := range s.machines {
		s.start(i)
	}
	s.await(time.Minute, func() error {
		s.rebalance()
		if h := s.node(0).Status(s.Context()).Health; h.Status != protocol.ClusterHealthy || len(s.node(0).Catalog.Current().Nodes) < len(s.machines) {
			return fmt.Errorf("the cluster does not form: %+v\n%s", h, s.state())
		}
		return nil
	})
	s.rebalance()
	time.Sleep(10 * time.Second) // leaders move one at a time
}

// rebalance follows the advice of the status after nodes have joined or returned. It is refused while they do.
func (s site) rebalance() {
	_, _ = s.node(0).Change(s.Context(), protocol.ClusterChange{Kind: protocol.Rebalance})
}

func (s *sim) await(limit time.Duration, check func() error) {
	err := check()
	for began := time.Now(); err != nil && time.Since(began) < limit; err = check() {
		time.Sleep(2 * time.Second)
	}
	s.wrong(err)
}

func (s *sim) startService(nodes []int, pause time.Duration) *witness.Service {
	o := s.witnessOptions(s.chance.Uint64(), nil)
	endpoint, err := s.net.Listen(witnessEndpoint)
	if err != nil {
		s.Fatal(err)
	}
	o.Nodes, o.Endpoint, o.Pause = len(s.machines), endpoint, pause
	return witness.StartService(o, nodes)
}

// serveThrough leaves an outage in place. Once the status has told the truth, more can happen meanwhile.
func (s site) serveThrough(outage nemesis.Outage, struck int, duration time.Duration, meanwhile ...func()) {
	s.serveAt(s.drawServers(outage, struck), outage, struck, duration, meanwhile...)
}

// drawServers returns the nodes that an outage spares, with a random one first. Subscribers and applications use the first
// and the last.
func (s site) drawServers(outage nemesis.Outage, struck int) []int {
	spared := outage.Spared(s, struck)
	first := s.chance.IntN(len(spared) - 1)
	spared[0], spared[first] = spared[first], spared[0]
	return spared
}

// serveAt is serveThrough with clients at the given nodes.
func (s site) serveAt(nodes []int, outage nemesis.Outage, struck int, duration time.Duration, meanwhile ...func()) {
	service := s.startService(nodes, 2*time.Second)
	defer service.Stop()
	service.WantProgress()
	s.wrong(service.CheckCalm())

	s.pause(time.Second)
	s.Note("%s: %s", s.name(struck), outage.Name)
	mend := outage.Strike(s, struck, (struck+1+s.chance.IntN(s.storage))%len(s.machines))
	end := time.After(duration)
	if outage.Slows {
		service.AllowSlowPublishes()
	} else {
		service.ExpectPrompt(reactWithin, promptWithin)
	}
	time.Sleep(truthWithin)
	s.wrong(service.CheckTruth(struck, s.name(struck), cmp.Or(outage.Port, outage.Cause)))
	service.WantProgress()
	for _, happen := range meanwhile {
		happen()
		service.WantProgress()
	}
	<-end
	service.WantProgress()

	s.Note("mended")
	service.ExpectPrompt(0, 0)
	mend()
	s.await(5*time.Minute, func() error {
		s.rebalance()
		return service.CheckCalm()
	})
	service.WantProgress()
}

func TestAMajorityServesAfterOneOfItsNodesMissedChangesOfMembership(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.partitions = 3
		s.requireKeys()
		s.found()
		s.Stop(2)
		s.start(3)
		s.within(time.Minute, "the fourth node ready", func() bool { return s.node(3).CheckReady() == nil })
		s.JoinOrLeave(1)
		s.within(time.Minute, "the second node gone", func() bool {
			s.look(1)
			return !slices.Contains(s.up(), 1)
		})
		time.Sleep(10 * time.Second)
		s.Crash(0)
		s.Start(2)
		s.within(truthWithin, "both nodes ready", func() bool { return s.node(2).CheckReady() == nil && s.node(3).CheckReady() == nil })
		service := s.startService([]int{2, 3}, time.Second)
		defer service.Stop()
		service.WantProgress()
		s.wrong(service.CheckTruth(0, s.name(0), ""))
	})
}
