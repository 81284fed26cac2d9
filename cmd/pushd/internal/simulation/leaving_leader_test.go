package simulation

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore"
)

func TestALeaderLeavesWhileThePreferredLeaderCannotLead(t *testing.T) {
	const leaving, preferred, spare = 0, 1, 3
	for name, strike := range map[string]func(*sim, int){"stopped": (*sim).Stop, "frozen": (*sim).Freeze, "full": (*sim).Fill} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.partitions = 1
				s.found()
				s.addFourthNode(t)
				preferredID := s.node(preferred).Dir.NodeID
				if _, err := s.node(spare).Change(t.Context(), protocol.ClusterChange{Kind: protocol.TransferLeader, To: s.name(preferred)}); err != nil {
					t.Fatal(err)
				}
				s.within(time.Minute, "the preferred leader leading", func() bool { return s.leader() == preferred })

				strike(s, preferred)
				defer s.Thaw(preferred)
				s.within(time.Minute, "the founder leading", func() bool {
					if r, ok := s.node(2).probe().Replica(0); ok && r.IsLeader() {
						_ = r.TransferLeadership(t.Context(), s.node(leaving).Dir.NodeID) // repeated until it succeeds
					}
					return s.leader() == leaving
				})
				s.beginRemoval(leaving, spare)
				s.awaitRemoval(leaving)

				if first := s.node(spare).Catalog.Current().Partitions[0][0]; first != preferredID {
					t.Fatalf("the catalog prefers %s, want the faulty node %s", first, preferredID)
				}
				if err := s.publishAt(spare, "orders", "afterwards"); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// foundWithRoomOnlyAt starts four nodes, and fills the disks of all but one. It returns their free space in MiB.
func (s *sim) foundWithRoomOnlyAt(t *testing.T, roomy int) *atomic.Int64 {
	var freeMiB atomic.Int64
	freeMiB.Store(ampleMiB)
	s.partitions, s.adjust = 1, func(c *Config) {
		if c.NodeName == s.name(roomy) {
			return
		}
		store := c.Machine.Store
		c.MinFreeMiB, c.Machine.Store = 100, func(o *raftstore.Options) {
			store(o)
			o.FS = sizedDisk{o.FS, &freeMiB}
		}
	}
	s.found()
	s.addFourthNode(t)
	freeMiB.Store(fullMiB)
	time.Sleep(5 * time.Second)
	s.within(time.Minute, "the node with room leading", func() bool { return s.leader() == roomy })
	return &freeMiB
}

func (s *sim) beginRemoval(leaving, via int) {
	s.Helper()
	if _, err := s.node(via).Change(s.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(leaving)}); err != nil {
		s.Fatal(err)
	}
	s.machines[leaving].state = machineLeaving
}

func (s *sim) awaitRemoval(leaving int) {
	s.Helper()
	s.within(time.Minute, "the leaving node gone", func() bool {
		s.look(leaving)
		return s.node(leaving) == nil
	})
}

func TestALeaderLeavesWhileOnlyItsOwnDiskHasRoom(t *testing.T) {
	const leaving, spare = 0, 3
	inSim(t, func(t *testing.T, s *sim) {
		freeMiB := s.foundWithRoomOnlyAt(t, leaving)
		s.beginRemoval(leaving, spare)
		s.awaitRemoval(leaving)

		freeMiB.Store(ampleMiB)
		s.within(time.Minute, "a publish", func() bool { return s.publishAt(spare, "orders", "afterwards") == nil })
	})
}

func TestTheCatalogKeepsItsLeaderWhileTheOnlyNodeWithRoomWaitsToLeave(t *testing.T) {
	const leaving, staying, spare = 0, 1, 3
	inSim(t, func(t *testing.T, s *sim) {
		s.foundWithRoomOnlyAt(t, leaving)
		s.Freeze(spare)
		defer s.Thaw(spare)
		s.beginRemoval(leaving, staying)
		time.Sleep(10 * time.Second)

		group := s.node(staying).probe().CatalogGroup()
		before := group.Term()
		time.Sleep(30 * time.Second)
		if elections := group.Term() - before; elections > 0 {
			t.Fatalf("the catalog had %d elections, want none", elections)
		}
		s.Thaw(spare)
		s.awaitRemoval(leaving)
	})
}
