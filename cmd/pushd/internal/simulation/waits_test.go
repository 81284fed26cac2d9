package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
)

// TestPublishersWaitAtMostASecondForANewLeader has each fault strike the leader of a topic, while a program publishes at
// another node.
func TestPublishersWaitAtMostASecondForANewLeader(t *testing.T) {
	rounds := 3
	if testing.Short() {
		rounds = 1
	}
	rounds = number("PUSHD_ROUNDS", rounds)
	for i, f := range nemesis.Of(&sim{}) {
		if f.Name == "a quarter of packets lost" {
			continue // a connection alone waits for longer, now and then
		}
		t.Run(f.Name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.found()
				for range rounds {
					s.within(2*time.Minute, "the cluster whole", s.whole)
					s.frail, s.damaged = s.leader(), f.Damage
					if longest := s.strike(nemesis.Of(s)[i], s.frail, true); longest > time.Second {
						t.Errorf("a publisher waited for %v, want at most a second", longest)
					}
				}
			})
		})
	}
}

// A node that thaws may lead again at once, since leaders return to their preferred replicas.
func TestPublishersWaitAtMostASecondForALeaderThatFreezesAgain(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		topic, frail := s.topicOf(0), s.leader()
		for round := range 10 {
			s.Freeze(frail)
			began := time.Now()
			err := s.publishAt((frail+1)%simFounders, topic, fmt.Sprint(round))
			if err != nil || time.Since(began) > time.Second {
				t.Errorf("freeze %d: got %v after %v, want success within a second", round+1, err, time.Since(began))
			}
			s.Thaw(frail)
			s.within(time.Minute, "the thawed node leading", func() bool {
				for _, i := range s.up() {
					if r, _ := s.node(i).probe().Replica(0); i != frail && r.IsLeader() {
						_ = r.TransferLeadership(t.Context(), s.node(frail).Dir.NodeID) // the next look shows the result
						return false
					}
				}
				return s.leader() == frail
			})
		}
	})
}
