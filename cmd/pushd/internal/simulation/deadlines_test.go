package simulation

import (
	"testing"
	"time"
)

func TestAnEdgeNodePublishesWithinFourSecondsOfItsLeadersFreeze(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const edge = simFounders
		s.edges = true
		s.found()
		s.start(edge)
		s.within(time.Minute, "the edge node ready", s.whole)
		topic, leader := s.topicOf(0), s.leader()
		if err := s.publishAt(edge, topic, "before"); err != nil {
			t.Fatal(err)
		}

		s.Freeze(leader)
		defer s.Thaw(leader)
		began := time.Now()
		if err := s.publishAt(edge, topic, "after"); err != nil || time.Since(began) > 4*time.Second {
			t.Errorf("got %v after %v, want success within 4 s", err, time.Since(began))
		}
	})
}

func TestALeaderThatWasCutOffServesAgainWithinTenSeconds(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	const limit = 10 * time.Second
	for _, cut := range []struct {
		name               string
		outgoing, incoming bool
	}{{"both ways", true, true}, {"cannot send", true, false}, {"cannot receive", false, true}} {
		t.Run(cut.name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.found()
				topic, victim := s.topicOf(0), s.leader()
				if cut.outgoing {
					s.net.CutOneWay([]string{host(victim)}, s.others(victim))
				}
				if cut.incoming {
					s.net.CutOneWay(s.others(victim), []string{host(victim)})
				}
				time.Sleep(2 * time.Minute) // memberlist forgets the node

				s.Heal()
				healed := time.Now()
				if err := s.publishAt(victim, topic, "after"); err != nil {
					t.Fatal(err)
				}
				s.within(limit, "the cluster whole", s.whole)
				if took := time.Since(healed); took > limit {
					t.Errorf("got a whole cluster %v after the network healed, want at most %v", took, limit)
				}
			})
		})
	}
}
