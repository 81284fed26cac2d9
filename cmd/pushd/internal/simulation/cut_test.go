package simulation

import (
	"fmt"
	"testing"
	"time"
)

// TestAFollowerTakesNoLeadByTheWordOfEdgeNodes cuts a follower from both other
// replicas of a topic, but not from edge nodes, to whom the leader says nothing at all.
func TestAFollowerTakesNoLeadByTheWordOfEdgeNodes(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.edges, s.machines = true, make([]simMachine, simFounders+2)
		s.found()
		s.start(simFounders)
		s.start(simFounders + 1)
		s.within(time.Minute, "all nodes ready with three voters everywhere", s.whole)
		leader := s.leader()
		follower, other := (leader+1)%simFounders, (leader+2)%simFounders
		if group := s.node(leader).probe().CatalogGroup(); group.IsLeader() { // or edge nodes would hear of it by the catalog
			if err := group.TransferLeadership(t.Context(), s.node(other).Dir.NodeID); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		r, _ := s.node(follower).probe().Replica(0)
		before := r.Term()
		s.net.Cut([]string{host(follower)}, []string{host(leader), host(other)})
		time.Sleep(2 * time.Second)
		if got := r.Term(); got != before {
			t.Errorf("a follower that is cut off went to term %d, want it to stay in %d", got, before)
		}
	})
}

// TestPublishersWaitAtMostASecondForARelayThatFallsSilent has two nodes connect
// by way of a third. That one is heard by nobody soon after their own link is
// mended.
func TestPublishersWaitAtMostASecondForARelayThatFallsSilent(t *testing.T) {
	for _, atLeader := range []bool{true, false} {
		inSim(t, func(t *testing.T, s *sim) {
			s.found()
			leader := s.leader()
			follower, relay := (leader+1)%simFounders, (leader+2)%simFounders
			at := follower
			if atLeader {
				at = leader
			}
			longest := func(events int) (longest time.Duration) {
				for i := range events {
					began := time.Now()
					if err := s.publishAt(at, s.topicOf(0), fmt.Sprint(began.UnixNano(), i)); err != nil {
						t.Fatal(err)
					}
					longest = max(longest, time.Since(began))
					time.Sleep(100 * time.Millisecond)
				}
				return longest
			}
			s.Cut(leader, follower)
			s.Cut(follower, leader)
			longest(50)
			s.net.Heal()
			longest(1)
			s.Cut(relay, leader)
			s.Cut(relay, follower)
			if took := longest(20); took > time.Second {
				t.Errorf("at the leader %v: a publish took %v, want a second at most", atLeader, took)
			}
		})
	}
}

// TestADeadLinkDelaysPublishersAndReadersLittle has the leader and a follower
// lose their link, while both reach the third node.
func TestADeadLinkDelaysPublishersAndReadersLittle(t *testing.T) {
	for _, dead := range []struct {
		name     string
		to, from bool // the leader
	}{{"both ways", true, true}, {"to the leader", true, false}, {"from the leader", false, true}} {
		inSim(t, func(t *testing.T, s *sim) {
			s.found()
			leader := s.leader()
			follower := (leader + 1) % simFounders
			topic := s.topicOf(0)
			if err := s.publishAt(follower, topic, "before"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if dead.to {
				s.Cut(follower, leader)
			}
			if dead.from {
				s.Cut(leader, follower)
			}
			began := time.Now()
			if err := s.publishAt(follower, topic, "after"); err != nil {
				t.Fatal(err)
			}
			published := time.Since(began)
			here, _ := s.node(follower).probe().Replica(0)
			there, _ := s.node(leader).probe().Replica(0)
			s.within(time.Minute, "the follower has everything", func() bool { return here.Applied() >= there.Applied() })
			t.Logf("dead %s: published after %v, there after %v", dead.name, published, time.Since(began))
			if all := time.Since(began); published > 1500*time.Millisecond || all > 3*time.Second {
				t.Errorf("dead %s: an event was published after %v, and at the follower after %v, want 1.5 and 3 s at most", dead.name, published, all)
			}
		})
	}
}
