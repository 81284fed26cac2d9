package topics

// Losses are the topics that lost events last. With them, a reader that is a little behind gets its gaps without a
// search of all topics.
type Losses struct {
	ring  [256]loss
	next  int
	Since uint64 // all that was lost after this position is in the ring
}

type loss struct {
	position uint64 // of the last event that was lost
	slot     uint32 // of the topic
}

// Add notes that a topic has lost what it had up to a position.
func (r *Losses) Add(t *Topic, position uint64) {
	r.Since = max(r.Since, r.ring[r.next].position)
	r.ring[r.next] = loss{position, t.Slot}
	r.next = (r.next + 1) % len(r.ring)
}

// Each visits the topics of a table that have lost events after a position, each once.
func (r *Losses) Each(tt *Table, after uint64, visit func(*Topic)) {
	seen := map[uint32]bool{}
	for _, l := range r.ring {
		if l.position <= after || seen[l.slot] {
			continue
		}
		if t := tt.At(l.slot); t != nil {
			seen[l.slot] = true
			visit(t)
		}
	}
}
