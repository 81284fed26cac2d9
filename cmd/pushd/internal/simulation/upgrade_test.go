package simulation

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

var previousRelease = peer.Protocols{Min: 1, Max: internode.PreviousProtocol}

// runOlder makes these machines gossip the previous release's version, from their next start.
func (s *sim) runOlder(machines ...int) {
	s.adjust = func(c *Config) {
		if slices.ContainsFunc(machines, func(i int) bool { return c.NodeName == s.name(i) }) {
			c.Machine.Protocols = previousRelease
		}
	}
}

// foundOlder starts a cluster of the previous release, and upgrades all nodes but one.
func (s *sim) foundOlder(last int) {
	s.runOlder(0, 1, 2)
	s.found()
	s.runOlder(last)
	for _, i := range s.up() {
		if i != last {
			s.Stop(i)
			s.Start(i)
			time.Sleep(10 * time.Second)
		}
	}
}

// wantUpgradePending checks for half a minute that every node could still be rolled back.
func (s *sim) wantUpgradePending() {
	s.Helper()
	for range 60 {
		time.Sleep(500 * time.Millisecond)
		for _, i := range s.up() {
			if n := s.node(i); n.Catalog.Current().Upgraded() || n.Dir.Current().Format > datadir.PreviousFormat {
				s.Fatalf("%s reports an upgraded cluster while a member is not", s.name(i))
			}
		}
	}
}

func (s *sim) wantUpgraded() {
	s.Helper()
	for _, i := range s.up() {
		s.within(2*time.Minute, "the end of the upgrade", func() bool { return s.node(i).Dir.Current().Format == datadir.Format })
	}
}

func TestANewClusterIsUpgradedAsSoonAsItIsReady(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		for _, i := range s.up() {
			if !s.node(i).Catalog.Current().Upgraded() {
				t.Errorf("%s waits for an upgrade", s.name(i))
			}
		}
	})
}

func TestAnUpgradeWaitsForItsLastNodeWhetherThatIsUpOrDown(t *testing.T) {
	for _, edge := range []bool{false, true} {
		t.Run(fmt.Sprint("new edge=", edge), func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.edges = edge
				s.foundOlder(2)
				s.wantUpgradePending()
				if !s.statusSays(0, "the upgrade is not complete: node "+s.name(2)+" runs") {
					t.Errorf("got %+v, want a warning that names the node", s.node(0).Status(t.Context()).Health)
				}
				for _, i := range s.up() {
					s.Crash(i)
				}
				s.Start(0)
				time.Sleep(time.Second)
				s.start(simFounders) // it never meets the older node
				s.Start(1)
				s.wantUpgradePending()
				s.runOlder()
				s.Start(2)
				s.wantUpgraded()
			})
		})
	}
}

func TestANodeThatWasStoppedForARollbackHoldsTheUpgradeBack(t *testing.T) {
	inSim(t, func(_ *testing.T, s *sim) {
		s.foundOlder(2)
		s.Stop(1)
		s.Stop(2)
		s.runOlder(1)
		s.Start(2)
		s.wantUpgradePending()
		s.Start(1)
		s.wantUpgradePending()
	})
}

func TestRemovingTheLastOlderNodeCompletesAnUpgrade(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.foundOlder(2)
		s.start(simFounders)
		time.Sleep(20 * time.Second)
		s.Crash(2)
		s.wantUpgradePending()
		_, err := s.node(0).Change(t.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(2)})
		if err != nil {
			t.Fatal(err)
		}
		s.wantUpgraded()
	})
}

func TestALoneNodeCompletesAnUpgradeOnceItsOlderEdgeIsForgotten(t *testing.T) {
	inSim(t, func(_ *testing.T, s *sim) {
		s.edges = true
		s.runOlder(0, simFounders)
		s.start(0)
		s.start(simFounders)
		time.Sleep(20 * time.Second)
		s.Stop(simFounders)
		s.Stop(0)
		s.runOlder()
		s.Start(0)
		s.wantUpgraded()
	})
}

func TestAnUpgradedClusterRefusesOnlyANodeOfThePreviousRelease(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.wantUpgraded()
		s.restartAll(s.Crash)
		time.Sleep(10 * time.Second)
		cfg := s.config(simFounders, host(simFounders+1), t.TempDir(), memdisk.NewVolatile(newChance(1, 1)))
		cfg.NodeName, cfg.Machine.Protocols = "older", previousRelease
		n, err := startNode(t.Context(), cfg)
		if err == nil {
			n.Stop(t.Context())
		}
		if !errors.Is(err, cluster.ErrTooFarApart) {
			t.Errorf("got %v, want ErrTooFarApart", err)
		}
		s.start(simFounders)
		s.wantUpgraded()
	})
}
