package leaders

import "sync"

// Acked holds the newest acknowledged position of each partition that this node knows: it has told a publisher of it,
// or a leader has reported it. Readers here must not be told that the log ends before it.
type Acked struct {
	mu          sync.Mutex // guards byPartition
	byPartition map[uint16]uint64
}

// Advance notes that a position was acknowledged.
func (a *Acked) Advance(partition uint16, position uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byPartition == nil {
		a.byPartition = map[uint16]uint64{}
	}
	a.byPartition[partition] = max(a.byPartition[partition], position)
}

// Get returns the newest acknowledged position of a partition, as far as this node knows.
func (a *Acked) Get(partition uint16) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byPartition[partition]
}
