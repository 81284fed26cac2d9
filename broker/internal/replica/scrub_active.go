package replica

import (
	"errors"
	"slices"

	"github.com/pushd/pushd/broker/internal/segment"
)

// Suspect makes a replica verify its unsealed segments soon. Call it when another replica rejects its snapshot: the
// receiver reads those segments in full, and scrubbing never does.
func (p *Replica) Suspect() { p.suspected.Store(true) }

// scrubSuspect repairs the unsealed segments of a replica, if [Replica.Suspect] has asked for that.
func (r *Repairs) scrubSuspect(p *Replica) {
	if !p.suspected.Swap(false) || r.Fetch == nil {
		return
	}
	p.mu.RLock()
	unsealed := slices.DeleteFunc(slices.Clone(p.segments), func(s *segment.Segment) bool { return s.Sealed() || s.Sparse() })
	p.mu.RUnlock()
	for _, s := range unsealed {
		written, err := s.RepairHead()
		if err != nil {
			continue // the segment is empty, or was removed
		}
		for next, more := 0, true; more && r.Running.Err() == nil; next += scrubRecords {
			records := slices.DeleteFunc(p.someRecords(s, next), func(w segment.Span) bool { return w.To > written })
			for _, w := range records {
				if _, err := w.Read(); errors.Is(err, segment.ErrDamaged) {
					r.Start(p, &damagedError{w.Position, err})
				}
			}
			more = len(records) == scrubRecords
		}
	}
}
