package simulation

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/protocol"
)

// TestANodeIsReadySoonHoweverLongItWasAway has the leaders try in vain to reach
// it for long, and pause longer and longer between their attempts.
func TestANodeIsReadySoonHoweverLongItWasAway(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	inSim(t, func(t *testing.T, s *sim) {
		s.partitions = 2
		s.found()
		for _, away := range []time.Duration{time.Second, 30 * time.Second, 5 * time.Minute} {
			s.Crash(2)
			time.Sleep(away)
			for partition := range uint16(2) {
				if err := s.publishAt(0, s.topicOf(partition), away.String()); err != nil {
					t.Fatal(err)
				}
			}
			s.start(2)
			began := time.Now()
			s.within(time.Minute, "the node ready", func() bool { return s.node(2).CheckReady() == nil })
			t.Logf("away for %v: ready after %v", away, time.Since(began).Round(time.Millisecond))
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("away for %v: ready after %v, want 3 s", away, took)
			}
		}
	})
}

func TestTheLogNamesANodeThatLostItsDiskAsPeopleDo(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.Crash(2)
		s.Wipe(2)
		s.start(2)
		s.within(time.Minute, "the cluster whole again", s.whole)
		var said strings.Builder
		for i := range simFounders {
			log := httptest.NewRecorder()
			s.node(i).RecentLog.ServeHTTP(log, nil)
			said.WriteString(log.Body.String())
		}
		if strings.Contains(said.String(), s.name(2)+control.FormerMark) || !strings.Contains(said.String(), "the node's lost replicas have been replaced") {
			t.Errorf("got log\n%s", said.String())
		}
	})
}

// TestANodeMayLoseItsDiskTwice has it lose the second one before it has a vote
// again. Its two former selves then have to go, though neither has a successor
// of its own.
func TestANodeMayLoseItsDiskTwice(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		for _, pause := range []time.Duration{3 * time.Second, 500 * time.Millisecond, 100 * time.Millisecond} {
			for range 2 {
				s.Crash(2)
				s.Wipe(2)
				s.start(2)
				time.Sleep(pause)
			}
			s.within(2*time.Minute, "the cluster whole again", s.whole)
		}
	})
}

// TestALostDiskIsReplacedAfterALeaderHasOnlyBegunTo has the node's former id be
// renamed, but not leave: the catalog's leader was lost in between.
func TestALostDiskIsReplacedAfterALeaderHasOnlyBegunTo(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		former := catalog.PutNode{ID: s.node(2).Dir.NodeID, Name: s.name(2) + control.FormerMark + "1"}
		s.Crash(2)
		s.Wipe(2)
		s.within(time.Minute, "the node missed", func() bool { return !s.node(0).probe().Reachable(former.ID) })
		if _, err := s.node(0).probe().Commit(t.Context(), former.Encode()); err != nil {
			t.Fatal(err)
		}
		s.start(2)
		s.within(time.Minute, "the cluster whole again", s.whole)
	})
}

func TestAChangeWithoutAQuorumSaysWhatHelps(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.Crash(0)
		s.Crash(1)
		_, err := s.node(2).Change(t.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(0)})
		if protocol.CodeOf(err) != protocol.NoLeader || !strings.HasSuffix(err.Error(), "nothing was changed; 'pushctl cluster status' names the nodes to start") {
			t.Errorf("got %v, want what to do", err)
		}
	})
}

// TestLostReplicasAreNamedByWhoeverIsLeft asks a node that has none of them which nodes to start.
func TestLostReplicasAreNamedByWhoeverIsLeft(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = true
		s.found()
		s.start(simFounders)
		s.within(time.Minute, "the edge node ready", s.whole)
		for i := range simFounders {
			s.Crash(i)
		}
		for _, part := range s.node(simFounders).Status(t.Context()).Partitions {
			if len(part.Replicas) != simFounders || part.Replicas[0].Node == "" {
				t.Errorf("partition %d: got the replicas %+v, want the nodes that are down", part.ID, part.Replicas)
			}
		}
	})
}

// TestAPartitionIsTakenFromANodeThatWasRemoved has the catalog name one, as a
// leader did that had not yet read of its removal.
func TestAPartitionIsTakenFromANodeThatWasRemoved(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		stale := catalog.SetReplicas{Replicas: append([]string{"removed"}, s.node(0).Catalog.Current().Partitions[0]...)}
		if _, err := s.node(0).probe().Commit(t.Context(), stale.Encode()); err != nil {
			t.Fatal(err)
		}
		s.within(time.Minute, "the cluster whole again", s.whole)
	})
}
