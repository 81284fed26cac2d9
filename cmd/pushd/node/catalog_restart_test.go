package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

// A snapshot can end at a barrier, whose index the other nodes never report as applied.
func TestFollowersConfirmTheCatalogOfALeaderThatRestoredASnapshot(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		time.Sleep(10 * time.Second)
		if err := errors.Join(s.node(0).catalog.Confirm(t.Context()), s.node(0).probe().CatalogGroup().Snapshot()); err != nil {
			t.Fatal(err)
		}
		s.Crash(0)
		s.Start(0)
		s.within(time.Minute, "the cluster whole", s.whole)
		s.within(time.Minute, "the restarted node leading the catalog", func() bool {
			for _, i := range s.up()[1:] {
				_ = s.node(i).probe().CatalogGroup().TransferLeadership(t.Context(), s.node(0).dir.NodeID) // fails on followers
			}
			return s.node(0).probe().CatalogGroup().IsLeader()
		})
		time.Sleep(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if view := s.node(1).catalog; !view.Fresh() || view.Confirm(ctx) != nil {
			t.Errorf("the follower waits for index %d, but has applied %d", s.node(0).probe().CatalogGroup().Applied(), s.node(1).probe().CatalogGroup().Applied())
		}
	})
}

func TestAYoungClustersPartitionStartsWithoutTheCatalogsQuorum(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(c *Config) { c.Replicas = 1 }
		for i := range simFounders {
			s.start(i)
		}
		time.Sleep(20 * time.Second)
		s.fillTopic(simTopic, 3)
		for i := range simFounders {
			s.Crash(i)
		}
		s.Start(0)
		s.within(time.Minute, "the node ready", func() bool { return s.node(0).ready() == nil })
		s.fillTopic(simTopic, 1)
		if got := s.history(0); len(got) != 4 {
			t.Errorf("got %q, want 4 events", got)
		}
	})
}

// foundWithAnOlderNode starts four nodes, the third at protocol version 4.
func (s *sim) foundWithAnOlderNode() {
	s.adjust = func(c *Config) {
		if c.NodeName == s.name(2) {
			c.Protocols = [2]uint8{1, peer.VersionMakesIDs}
		}
	}
	s.found()
	s.start(simFounders)
	time.Sleep(20 * time.Second)
}

// Two nodes meet before the catalog has a quorum, so nothing has reminded them of the older node yet.
func TestNodesThatRestartWhileAnOlderOneIsDownWriteNoNewFormat(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.foundWithAnOlderNode()
		for _, i := range s.up() {
			s.Crash(i)
		}
		for _, started := range []int{0, simFounders, 1} {
			s.Start(started)
			for range 2000 {
				time.Sleep(10 * time.Millisecond)
				for _, i := range s.up() {
					if s.node(i).control.Supports(internode.VersionedCatalog) {
						t.Fatalf("%s reports an upgraded cluster while a member is not", s.name(i))
					}
				}
			}
		}
		s.adjust = nil
		s.Start(2)
		s.within(time.Minute, "the cluster upgraded", func() bool { return s.node(simFounders).control.Supports(internode.VersionedCatalog) })
	})
}

func TestRemovingTheLastOlderNodeCompletesAnUpgrade(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.foundWithAnOlderNode()
		s.Crash(2)
		time.Sleep(time.Minute)
		if _, err := s.node(0).Change(t.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(2)}); err != nil {
			t.Fatal(err)
		}
		for _, i := range s.up() {
			s.within(time.Minute, "the cluster upgraded", func() bool { return s.node(i).control.Supports(internode.VersionedCatalog) })
		}
	})
}

func TestAnOlderNodeInAnUpgradedClusterIsReportedAndWeakensNoPolicyChange(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(c *Config) { c.Protocols = [2]uint8{1, internode.ScheduledEvents.Since()} } // later ones would refuse the node
		s.found()
		time.Sleep(10 * time.Second)
		s.fillTopic("a", 10)
		s.adjust = func(c *Config) { c.Protocols = [2]uint8{1, peer.VersionMakesIDs} }
		s.start(simFounders)
		time.Sleep(10 * time.Second)
		if got := s.node(1).Status(t.Context()).Problems; len(got) != 1 || !strings.Contains(got[0], s.name(simFounders)) {
			t.Errorf("got the problems %q, want one that names the node", got)
		}
		s.putPolicy(protocol.Policy{Pattern: "a", MaxEvents: 3})
		if info, err := s.node(s.leader()).broker.Topic(t.Context(), "a"); err != nil || info.Events != 3 {
			t.Errorf("got %d events, %v, want the policy applied when it is acknowledged", info.Events, err)
		}
	})
}
