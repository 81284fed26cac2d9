package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// startWithSlowTransfers founds a cluster whose only partition takes seconds to copy.
func startWithSlowTransfers(s *sim) {
	s.adjust = func(c *Config) { c.TransferMiB, c.SnapshotBytes, c.ReplaceAfter = 1, 1<<20, 5*time.Second }
	s.found()
	for range 16 {
		_, err := s.node(0).Broker.Publish(s.Context(), &protocol.Publish{Event: protocol.Event{Topic: simTopic, Data: make([]byte, 500_000)}})
		s.wrong(err)
	}
	s.snapshotAll()
}

func (s *sim) hasCurrentReplica(i int) bool {
	for _, g := range s.node(i).probe().Report().Groups {
		if g.Group == 1 {
			return g.Current
		}
	}
	return false
}

func TestSurvivorsStayReadyWhileALostNodeIsReplaced(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		startWithSlowTransfers(s)
		s.start(simFounders)
		s.within(time.Minute, "a fourth node", s.whole)
		time.Sleep(5 * time.Second)
		s.Crash(s.leader())
		s.within(2*time.Minute, "the replacement", func() bool {
			for _, i := range s.up() {
				if err := s.node(i).Ready(); err != nil {
					t.Fatalf("%s: %v", s.name(i), err)
				}
			}
			return !slices.ContainsFunc(s.up(), func(i int) bool { return !s.hasCurrentReplica(i) })
		})
	})
}

func TestANodeWithANewDiskIsNotReadyWhileItsReplicasArrive(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		startWithSlowTransfers(s)
		s.Crash(2)
		s.Wipe(2)
		s.Start(2)
		s.within(2*time.Minute, "the replica", func() bool {
			_, open := s.node(2).probe().Replica(0)
			if s.node(2).Ready() == nil && open && !s.hasCurrentReplica(2) {
				t.Fatal("the node is ready without its replica")
			}
			return s.hasCurrentReplica(2)
		})
	})
}
