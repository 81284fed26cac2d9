package node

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

func TestALeaderLeavesWhileOnlyItsOwnDiskHasRoom(t *testing.T) {
	const leaving, spare = 0, 3
	inSim(t, func(t *testing.T, s *sim) {
		var othersFreeMiB atomic.Int64
		othersFreeMiB.Store(ampleMiB)
		s.partitions, s.adjust = 1, func(c *Config) {
			if c.NodeName == s.name(leaving) {
				return
			}
			store := c.network.store
			c.MinFreeMiB, c.network.store = 100, func(o *raftstore.Options) {
				store(o)
				o.FS = sizedDisk{o.FS, &othersFreeMiB}
			}
		}
		s.found()
		s.addFourthNode(t)
		othersFreeMiB.Store(fullMiB)
		time.Sleep(5 * time.Second)
		s.within(time.Minute, "the node with room leading", func() bool { return s.leader() == leaving })

		if _, err := s.node(spare).Change(t.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(leaving)}); err != nil {
			t.Fatal(err)
		}
		s.machines[leaving].state = machineLeaving
		s.within(time.Minute, "the leader gone", func() bool {
			s.look(leaving)
			return s.node(leaving) == nil
		})

		othersFreeMiB.Store(ampleMiB)
		s.within(time.Minute, "a publish", func() bool { return s.publishAt(spare, "orders", "afterwards") == nil })
	})
}
