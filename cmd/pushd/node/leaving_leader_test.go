package node

import (
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestALeaderLeavesWhileThePreferredLeaderCannotLead(t *testing.T) {
	const leaving, preferred, spare = 0, 1, 3
	for name, strike := range map[string]func(*sim, int){"stopped": (*sim).Stop, "frozen": (*sim).Freeze, "full": (*sim).Fill} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				change := func(c protocol.ClusterChange) {
					t.Helper()
					if _, err := s.node(spare).Change(t.Context(), c); err != nil {
						t.Fatal(err)
					}
				}
				s.partitions = 1
				s.found()
				s.addFourthNode(t)
				preferredID := s.node(preferred).dir.NodeID
				change(protocol.ClusterChange{Kind: protocol.TransferLeader, To: s.name(preferred)})
				s.within(time.Minute, "the preferred leader leading", func() bool { return s.leader() == preferred })

				strike(s, preferred)
				defer s.Thaw(preferred)
				s.within(time.Minute, "the founder leading", func() bool {
					if r, ok := s.node(2).probe().Replica(0); ok && r.IsLeader() {
						_ = r.TransferLeadership(t.Context(), s.node(leaving).dir.NodeID) // repeated until it succeeds
					}
					return s.leader() == leaving
				})
				change(protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(leaving)})
				s.machines[leaving].state = machineLeaving
				s.within(time.Minute, "the leader gone", func() bool {
					s.look(leaving)
					return s.node(leaving) == nil
				})

				if first := s.node(spare).catalog.Current().Partitions[0][0]; first != preferredID {
					t.Fatalf("the catalog prefers %s, want the faulty node %s", first, preferredID)
				}
				if err := s.publishAt(spare, "orders", "afterwards"); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}
