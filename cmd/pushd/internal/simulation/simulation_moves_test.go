package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
)

// listAt lists a node's topics, for which every leader has to confirm its position.
func (s rentedSite) listAt(i int) error {
	_, err := s.node(i).Broker.Topics(s.Context(), "", "", 1)
	return err
}

func TestANodeFindsTheLeaderBeforeItsNewReplicaIsAdded(t *testing.T) {
	onRentedSite(t, 0, 4, func(s rentedSite) {
		s.within(time.Minute, "even leaders", s.evenlyLed)
		// The node that lacks a partition is the only one that can replace a removed replica.
		joiner := s.catalogLeader()
		n := s.node(joiner)
		placement := n.Catalog.Current().Partitions
		partition := slices.IndexFunc(placement, func(ids []string) bool { return !slices.Contains(ids, n.Dir.NodeID) })
		if partition < 0 {
			s.Fatal("the catalog's leader has every partition")
		}
		machineOf := map[string]int{}
		for i := range s.storage {
			machineOf[s.node(i).Dir.NodeID] = i
		}
		leader, follower := machineOf[placement[partition][0]], machineOf[placement[partition][1]]

		// For two seconds, the leader confirms its position but cannot add a replica.
		s.DelaySyncs(leader, nemesis.Forever)
		s.beginRemoval(follower, joiner)
		time.Sleep(time.Second)
		if !slices.Contains(n.Control.Partitions(), uint16(partition)) {
			s.Fatal("the new replica is not open")
		}
		began := time.Now()
		s.wrong(s.listAt(joiner))
		if took := time.Since(began); took > 100*time.Millisecond {
			s.Errorf("a list took %v of simulated time", took)
		}
		if n.Control.Ready() == nil {
			s.Error("the new replica counts as caught up")
		}
	})
}

func TestANodeFindsTheLeaderAfterItsReplicaIsRemoved(t *testing.T) {
	forDiskSeeds(t, 3, func(s rentedSite) {
		joiner := s.addMachine()
		s.start(joiner)
		stop := s.keepRequesting(30*time.Millisecond, func(n int) error { return s.listAt(n % s.storage) })
		for range 30 {
			s.rebalance()
			time.Sleep(time.Second)
		}
		slowest := stop()
		if len(s.node(joiner).Control.Partitions()) == 0 {
			s.Fatal("no replica has moved")
		}
		if slowest > 500*time.Millisecond {
			s.Errorf("a list took %v of simulated time", slowest)
		}
	})
}
