package simulation

import (
	"context"
	"errors"
	"testing"
	"time"
)

// A snapshot can end at a barrier, whose index the other nodes never report as applied.
func TestFollowersConfirmTheCatalogOfALeaderThatRestoredASnapshot(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		time.Sleep(10 * time.Second)
		if err := errors.Join(s.node(0).Catalog.Confirm(t.Context()), s.node(0).probe().CatalogGroup().Snapshot()); err != nil {
			t.Fatal(err)
		}
		s.Crash(0)
		s.Start(0)
		s.within(time.Minute, "the cluster whole", s.whole)
		s.within(time.Minute, "the restarted node leading the catalog", func() bool {
			for _, i := range s.up()[1:] {
				_ = s.node(i).probe().CatalogGroup().TransferLeadership(t.Context(), s.node(0).Dir.NodeID) // fails on followers
			}
			return s.node(0).probe().CatalogGroup().IsLeader()
		})
		time.Sleep(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if view := s.node(1).Catalog; !view.Fresh() || view.Confirm(ctx) != nil {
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
		s.within(time.Minute, "the node ready", func() bool { return s.node(0).CheckReady() == nil })
		s.fillTopic(simTopic, 1)
		if got := s.history(0); len(got) != 4 {
			t.Errorf("got %q, want 4 events", got)
		}
	})
}
