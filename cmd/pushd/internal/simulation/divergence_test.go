package simulation

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/protocol"
)

// diverge starts a cluster with the topics a and b of 100 events each. Like the earliest releases, some nodes then remove
// events outside the log: they keep only the newest so many of a topic, and store that in a snapshot.
func (s *sim) diverge(kept map[int]map[string]uint64) {
	s.Helper()
	s.found()
	s.fillTopic("a", 100)
	s.fillTopic("b", 100)
	time.Sleep(5 * time.Second)
	lastPosition := map[string]uint64{"a": 100, "b": 200}
	for i, topics := range kept {
		upTo := map[string]uint64{}
		for name, events := range topics {
			upTo[name] = lastPosition[name] - events
		}
		for sequence := uint64(1); sequence < 5; sequence++ { // only that of the log's policies has an effect
			s.node(i).Broker.Partition(0).Apply(0, brokertest.TrimEntry(sequence, upTo))
		}
	}
	s.fillTopic("c", 1) // the replicas get their log index back
	s.snapshotAll()
	s.restartAll(s.Stop)
	time.Sleep(10 * time.Second)
}

func (s *sim) repair(force bool) (protocol.ClusterChanged, error) {
	defer time.Sleep(30 * time.Second)
	return s.node(1).Change(s.Context(), protocol.ClusterChange{Kind: protocol.RepairPartition, Force: force})
}

func TestDivergedReplicasAreReportedAndRepairedFromTheMostComplete(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.diverge(map[int]map[string]uint64{0: {"a": 10, "b": 10}, 1: {"a": 60}})
		status := s.node(2).Status(t.Context())
		for i, want := range []uint64{180, 40, 0} {
			if got := status.Partitions[0].Replicas[i].MissingEvents; got != want || len(status.Problems) != 2 {
				t.Errorf("%s: got %d missing events and %q, want %d and two problems", s.name(i), got, status.Problems, want)
			}
		}
		s.working.Go(func() { s.publish(newChance(1, 2)) })
		if _, err := s.repair(false); err != nil {
			t.Fatal(err)
		}
		s.stopWork()
		s.restartAll(s.Crash)
		s.firstKept = map[string]uint64{"a": 1, "b": 1}
		s.wantRetained()
		for _, i := range s.up() {
			s.wrong(errors.Join(s.ledger.Missing(s.readAll(i), nil)...))
		}
		if changed, err := s.repair(false); err != nil || len(changed.Partitions) > 0 {
			t.Errorf("second repair: got %+v, %v, want nothing to do", changed, err)
		}
	})
}

func TestARepairThatDiscardsEventsNeedsForce(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.diverge(map[int]map[string]uint64{0: {"a": 10}, 1: {"b": 95}, 2: {"a": 1, "b": 1}})
		if _, err := s.repair(false); protocol.CodeOf(err) != protocol.Conflict || !strings.Contains(err.Error(), "--force") {
			t.Errorf("got %v, want a conflict that names --force", err)
		}
		if _, err := s.repair(true); err != nil {
			t.Fatal(err)
		}
		s.firstKept = map[string]uint64{"a": 1, "b": 1} // the log still has what the source lacked
		s.wantRetained()
	})
}
