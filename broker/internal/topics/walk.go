package topics

import (
	"iter"
	"strings"
)

// scatterCost is about how many topics of consecutive slots can be visited in the time of one in the order of the names.
const scatterCost = 8

// InSlots visits the topics from one slot up to, but not including, another. A topic is valid only during its visit.
func (tt *Table) InSlots(from, to uint32) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		w := walker{table: tt}
		for slot := from; slot < min(to, tt.Used); slot++ {
			if tt.chunkOf(slot).has(slot) && !w.show(slot, yield) {
				return
			}
		}
	}
}

// Recent describes the topics that have a prefix, and retain an event after a position.
type Recent struct {
	Prefix string
	After  uint64
}

// EachRecent visits such topics from a slot on, to the end of the first chunk that may have any. It returns the slot to
// continue at, or false at the end. A topic is valid only during its visit.
func (tt *Table) EachRecent(r Recent, from uint32, visit func(*Topic)) (next uint32, more bool) {
	for from < tt.Used && !tt.chunkOf(from).mayHaveAfter(r.After) {
		from = nextChunk(from)
	}
	if from >= tt.Used {
		return 0, false
	}
	c, w := tt.chunkOf(from), walker{table: tt}
	packed := c.packed != nil && c.packed.newest > r.After
	examine := func(t *Topic) bool {
		if t.Events() > 0 && t.LastPosition > r.After {
			visit(t)
		}
		return true
	}
	next = nextChunk(from)
	for slot := from; slot < next; slot++ {
		if (packed && c.mayRetain(slot) || c.loadedAt(slot) != nil) && strings.HasPrefix(c.name(slot), r.Prefix) {
			w.show(slot, examine)
		}
	}
	return next, next < tt.Used
}

func nextChunk(slot uint32) uint32 { return slot - slot%ChunkSlots + ChunkSlots }

// mayHaveAfter reports whether a topic of a chunk, which may be nil, can retain an event after a position.
func (c *chunk) mayHaveAfter(position uint64) bool {
	return c != nil && c.active > position && (c.count.Load() > 0 || c.packed.newest > position)
}

// PrefersSlots reports whether [Table.EachRecent] finds such topics sooner than [Table.EachRetaining].
func (tt *Table) PrefersSlots(r Recent) bool {
	budget := tt.countBelow(r.Prefix)*scatterCost - len(tt.chunks)
	for i := 0; budget > 0 && i < len(tt.chunks); i++ {
		if tt.chunks[i].mayHaveAfter(r.After) {
			budget -= ChunkSlots
		}
	}
	return budget > 0
}
