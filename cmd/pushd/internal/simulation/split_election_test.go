package simulation

import (
	"testing"
	"time"
)

func TestEachChildNeedsOneElectionOnASlowNetwork(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.partitions = simFounders // leaders stay even, so none is transferred
		s.found()
		time.Sleep(5 * time.Second)
		for i := range simFounders {
			s.net.Degrade(host(i), 0, 15*time.Millisecond)
		}
		splitTo(s, 12)
		for _, split := range s.node(0).Catalog.Current().Splits {
			if r, _ := s.node(0).probe().Replica(split.Child); r.Term() != 2 {
				t.Errorf("partition %d: got term %d, want 2", split.Child, r.Term())
			}
		}
	})
}
