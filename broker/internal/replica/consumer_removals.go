package replica

import (
	"slices"
	"sync"
)

// maxRemovals is the number of removed events that a partition remembers for its consumers.
const maxRemovals = 32 << 10

// removals lists the events that retention removed most recently. It is local to a replica and is not stored.
type removals struct {
	mu     sync.Mutex // guards places; the last lock to be taken
	places []Place
}

// add appends an event. A full list drops its older half.
func (r *removals) add(at Place) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.places) == maxRemovals {
		r.places = slices.Delete(r.places, 0, maxRemovals/2)
	}
	r.places = append(r.places, at)
}

// take empties the list and returns its contents.
func (r *removals) take() []Place {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.places
	r.places = nil
	return list
}
