package control

import (
	"maps"
	"sync"
	"time"

	"github.com/pushd/pushd/cluster"
)

// processSet is a set of nodes that a node leaves by restarting.
type processSet struct {
	mu      sync.Mutex           // guards started
	started map[string]time.Time // node: the start of its process
}

func (s *processSet) add(node cluster.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started == nil {
		s.started = map[string]time.Time{}
	}
	s.started[node.ID] = node.Started
}

func (s *processSet) remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.started, id)
}

func (s *processSet) has(node cluster.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	started, ok := s.started[node.ID]
	return ok && started.Equal(node.Started)
}

// keepOnly forgets the nodes that are no longer members.
func (s *processSet) keepOnly(isMember func(id string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.started, func(id string, _ time.Time) bool { return !isMember(id) })
}
