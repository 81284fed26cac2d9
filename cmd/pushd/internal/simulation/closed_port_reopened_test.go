package simulation

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The first probes that cross a repaired path still report its failures, so each end believes that the other cannot call it.
func TestGroupsDoNotCircleWhenAPathReopens(t *testing.T) {
	const mostElections = 10 // to end the outage, and a hand-over in each direction for a few rounds of probes
	inSim(t, func(t *testing.T, s *sim) {
		s.net.SetLatency(time.Millisecond) // so that circling takes time, and ends
		s.found()
		time.Sleep(3 * time.Second)
		s.Stop(2) // or it would relay
		site{sim: s}.ClosePeerPort(0, 1)
		site{sim: s}.ClosePeerPort(1, 0)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(4600 * time.Millisecond))) // late in a round
		before := s.termsAt(0)

		s.Start(2)
		s.Fill(2) // or it would take over
		time.Sleep(200 * time.Millisecond)
		s.Heal()
		time.Sleep(5 * time.Second)
		for group, term := range s.termsAt(0) {
			if elections := term - before[group]; elections > mostElections {
				t.Errorf("group %d had %d elections, want at most %d", group, elections, mostElections)
			}
		}
		s.wantElectionsToEnd()
	})
}

// The followers may depose the leader before it hands over, so only its log tells which happened.
func TestALeaderHandsOverAgainWhenItsPortClosesAgain(t *testing.T) {
	const (
		promptly     = 3500 * time.Millisecond // two failed probes, and the one that reports them
		mostClosures = 30
	)
	inSim(t, func(t *testing.T, s *sim) {
		log, err := os.Create(filepath.Join(s.dir, "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		s.adjust = func(c *Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)).With("at", c.NodeName) }
		s.found()
		time.Sleep(10 * time.Second) // the preferred replica leads
		leader := s.leader()
		handOver := fmt.Sprintf(`because other nodes cannot call this one" at=%s partition=0 `, s.name(leader))
		for range mostClosures {
			s.within(time.Minute, "the preferred leader", func() bool { return s.leader() == leader })
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1900 * time.Millisecond))) // just before a round
			for i := range simFounders {
				site{sim: s}.ClosePeerPort(i, leader)
			}
			s.within(promptly, "another leader", func() bool { return s.leader() != leader })
			s.Heal()
			logged, err := os.ReadFile(log.Name())
			if err != nil {
				t.Fatal(err)
			}
			if strings.Count(string(logged), handOver) >= 2 {
				return
			}
		}
		t.Errorf("%s handed over at most once in %d closures of its port", s.name(leader), mostClosures)
	})
}

// termsAt returns the terms of a node's groups, by group id.
func (s *sim) termsAt(i int) map[uint16]uint64 {
	catalog := s.node(i).probe().CatalogGroup()
	terms := map[uint16]uint64{catalog.ID(): catalog.Term()}
	for _, r := range s.node(i).probe().Replicas() {
		terms[r.ID()] = r.Term()
	}
	return terms
}
