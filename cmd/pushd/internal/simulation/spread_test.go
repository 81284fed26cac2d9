package simulation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSpreadingMovesOneReplicaAtATimeAndResumesAfterCrashes(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = false
		s.found()
		s.start(simFounders)
		s.within(time.Minute, "the fourth node", s.whole)
		fillSplitTopics(s, 5)
		splitTo(s, 4)
		splitTo(s, 8) // while the first split is spreading
		awaitMoves(s, 4)
		if m := s.node(1).ClusterStats(); m.SplitTarget != 8 || m.MovesLeft != 4 || m.StoredBytes == 0 {
			t.Errorf("got the metrics %+v, want 4 moves left of a split to 8", m)
		}
		leader := slices.IndexFunc(s.up(), func(i int) bool { return s.node(i).probe().CatalogGroup().IsLeader() })
		s.Crash(leader)
		s.within(time.Minute, "the reason for the pause", func() bool {
			return strings.Contains(s.node(s.up()[0]).Status(t.Context()).SplitProgress, "4 replicas left to move; paused: node "+s.name(leader)+" is down")
		})
		s.start(leader)
		awaitMoves(s, 2)
		for _, i := range s.up() {
			s.Crash(i)
		}
		for i := range s.machines {
			s.start(i)
		}
		awaitMoves(s, 0)
		s.within(time.Minute, "the end of the split", func() bool { return !s.node(0).Status(t.Context()).Spreading })
		time.Sleep(time.Second)
		for _, i := range s.up() {
			if m, replicas := s.node(i).ClusterStats(), len(s.node(i).Control.Partitions()); m.Led != 2 || replicas != 6 || m.SplitTarget != 0 {
				t.Errorf("%s: got %d replicas and %+v, want 6 replicas, 2 led and no split", s.name(i), replicas, m)
			}
		}
		wantLastOffsets(s, 5)
	})
}

// awaitMoves waits until so many moves are left, and checks that at most one is running.
func awaitMoves(s *sim, left int) {
	s.Helper()
	s.within(time.Minute, fmt.Sprint(left, " replicas left to move"), func() bool {
		status, moving := s.node(1).Status(s.Context()), 0
		for _, part := range status.Partitions {
			if part.Leader != "" && len(part.Replicas) > simFounders {
				moving++
			}
		}
		if moving > 1 {
			s.Fatalf("got %d moves at once: %+v", moving, status.Partitions)
		}
		return status.Spreading && status.MovesLeft == left && len(status.Partitions) == 8 && s.node(1).CheckReady() == nil
	})
}

func TestSpreadingPausesClientsOnlyBriefly(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = false
		s.found()
		s.start(simFounders)
		s.within(time.Minute, "the fourth node", s.whole)
		for i := range s.machines {
			s.net.Degrade(host(i), 0, time.Millisecond)
			s.working.Go(func() { echoThroughSplit(s, i) })
		}
		splitTo(s, 4)
		s.within(time.Minute, "the end of the split", func() bool { return !s.node(0).Catalog.Current().Spreading() })
	})
}
