package simulation

import (
	"testing"
	"time"
)

// TestOneFullDiskStopsNeitherPublishersNorReaders fills the disk of a leader, and
// asks at that node.
func TestOneFullDiskStopsNeitherPublishersNorReaders(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		full := s.leader()
		if err := s.publishAt(full, simTopic, "before"); err != nil {
			t.Fatal(err)
		}
		s.Fill(full)
		time.Sleep(time.Second)
		if err := s.publishAt(full, simTopic, "while"); err != nil {
			t.Errorf("a second after the leader's disk was full: %v", err)
		}
		time.Sleep(time.Second)
		if got := s.history(full); len(got) != 2 {
			t.Errorf("a reader at the node with the full disk got %q, want both events", got)
		}
		s.Clear(full)
		s.within(30*time.Second, "the node ready again", func() bool { return s.node(full).CheckReady() == nil })
	})
}
