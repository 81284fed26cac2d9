package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
)

const briefFault = 4 * time.Second

// TestServiceSurvivesBriefFaultsDuringChanges strikes one node while the cluster changes because of another. Clients that
// never retry must succeed at the rest.
func TestServiceSurvivesBriefFaultsDuringChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	t.Run("a hung disk during a split and a removal", func(t *testing.T) {
		t.Parallel()
		forDiskSeeds(t, 4, func(s rentedSite) {
			order := s.chance.Perm(s.storage)
			struck, removed, healthy := order[0], order[1], order[2:]
			s.serveThroughChange(healthy, func() { s.splitAndRemove(healthy[0], removed) }, func() {
				s.Note("%s: a hung disk", s.name(struck))
				s.DelaySyncs(struck, nemesis.Forever)
				time.Sleep(briefFault)
				s.DelaySyncs(struck, 0)
			})
		})
	})
	t.Run("packet loss during a join", func(t *testing.T) {
		t.Parallel()
		forDiskSeeds(t, 3, func(s rentedSite) {
			order := s.chance.Perm(s.storage)
			struck, healthy, joining := order[0], order[1:], s.addMachine()
			s.serveThroughChange(healthy, func() { s.start(joining) }, func() {
				s.Note("%s: packet loss", s.name(struck))
				s.Lose(struck)
				time.Sleep(briefFault)
				s.Heal()
			})
		})
	})
}

// serveThroughChange begins a change, and lets a fault strike soon after. The clients use some storage nodes and the edge node.
func (s rentedSite) serveThroughChange(healthy []int, change, fault func()) {
	for i := range s.machines {
		s.DelaySyncs(i, 10*time.Millisecond) // otherwise a change takes no time
	}
	service := s.startService(append(healthy, s.storage), 300*time.Millisecond)
	defer service.Stop()
	service.WantProgress()
	change()
	s.pause(time.Second)
	fault()
	time.Sleep(10 * time.Second)
	service.WantProgress()
}

// splitAndRemove asks a node to double the partitions and to remove another node. It waits for neither.
func (s rentedSite) splitAndRemove(asked, removed int) {
	s.Note("%s: removal, during a split", s.name(removed))
	n := s.node(asked)
	if _, err := n.Control.Split(s.Context(), protocol.SplitRequest{Partitions: 2 * s.partitions}); err != nil {
		s.wrong(fmt.Errorf("split: %w", err))
	}
	if _, err := n.Change(s.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: s.name(removed)}); err != nil {
		s.wrong(fmt.Errorf("remove a node: %w", err))
	}
}

// addMachine returns a new machine, whose node is not started yet.
func (s rentedSite) addMachine() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machines = append(s.machines, simMachine{})
	return len(s.machines) - 1
}
