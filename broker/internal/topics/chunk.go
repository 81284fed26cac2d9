package topics

import (
	"math/bits"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// ChunkSlots is the number of consecutive slots that are summarized and packed together.
const ChunkSlots = 256

// chunk holds the topics of consecutive slots. A topic is loaded or packed; if it is both, the loaded one counts. A table
// from [NewTable] loads topics under the read lock, hence the atomics.
type chunk struct {
	active uint64 // no topic has stored or lost an event after this position
	lost   uint64 // no topic has lost an event after this position
	loaded atomic.Pointer[loadedTopics]
	packed *packedTopics // nil until the first packing

	count     atomic.Int32 // of the loaded topics
	slack     atomic.Int32 // about how many of them are idle, plus removed
	removed   int32        // topics since the last packing
	changedAt uint32       // the table's tick at the last [packer.noteChange]
	busyAt    uint64       // the end of the log when slack was last exact, or a topic was added
	regrouped bool         // a topic was added or removed since the last packing

	used  slotSet
	names nameFilter
}

type loadedTopics [ChunkSlots]atomic.Pointer[Topic]

// slotSet has a bit for each slot of a chunk.
type slotSet [ChunkSlots / 64]uint64

func (s *slotSet) has(slot uint32) bool { return s[slot%ChunkSlots/64]&(1<<(slot%64)) != 0 }

func (s *slotSet) set(slot uint32, member bool) {
	if s.has(slot) != member {
		s[slot%ChunkSlots/64] ^= 1 << (slot % 64)
	}
}

// has reports whether a slot is in use. c may be nil.
func (c *chunk) has(slot uint32) bool { return c != nil && c.used.has(slot) }

// mayRetain reports whether the topic in a slot is loaded, or packed with events. c may be nil.
func (c *chunk) mayRetain(slot uint32) bool {
	return c.loadedAt(slot) != nil || c.has(slot) && c.packed.retaining.has(slot)
}

// firstFree returns the first unused place, or ChunkSlots.
func (c *chunk) firstFree() uint32 {
	for i, word := range c.used {
		if ^word != 0 {
			return uint32(i*64 + bits.TrailingZeros64(^word))
		}
	}
	return ChunkSlots
}

// loadedAt returns the topic in a slot if it is loaded. c may be nil.
func (c *chunk) loadedAt(slot uint32) *Topic {
	if c == nil {
		return nil
	}
	if loaded := c.loaded.Load(); loaded != nil {
		return loaded[slot%ChunkSlots].Load()
	}
	return nil
}

// load makes t the topic of its slot, unless that is loaded already.
func (tt *Table) load(c *chunk, t *Topic) {
	if c.loaded.Load() == nil && c.loaded.CompareAndSwap(nil, tt.takeSpare()) {
		tt.loadedBytes.Add(loadedTopicsBytes)
	}
	if c.loaded.Load()[t.Slot%ChunkSlots].CompareAndSwap(nil, t) {
		c.count.Add(1)
		tt.loadedBytes.Add(t.size())
	}
}

func (tt *Table) takeSpare() *loadedTopics {
	if spare := tt.spare.Swap(nil); spare != nil {
		return spare
	}
	return new(loadedTopics)
}

// unload undoes [Table.load]. It needs the write lock.
func (tt *Table) unload(c *chunk, t *Topic) {
	c.loaded.Load()[t.Slot%ChunkSlots].Store(nil)
	freed := t.size()
	if c.count.Add(-1) == 0 {
		tt.spare.Store(c.loaded.Swap(nil))
		freed += loadedTopicsBytes
	}
	tt.loadedBytes.Add(-freed)
	if tt.packing == PackAlways {
		*t = Topic{} // so that a test notices a pointer which has outlived the lock
	}
}

// view returns the topic in a slot, nil if the slot is free. It decodes a packed topic into scratch. c may be nil.
func (c *chunk) view(slot uint32, scratch *Topic) *Topic {
	if t := c.loadedAt(slot); t != nil || !c.has(slot) {
		return t
	}
	return c.packed.decode(slot, scratch)
}

// each visits the loaded topics, and the packed ones if asked to. Those are decoded into scratch.
func (c *chunk) each(first uint32, packed bool, scratch *Topic, visit func(*Topic)) {
	if !packed && c.loaded.Load() == nil {
		return
	}
	for slot := first; slot < first+ChunkSlots; slot++ {
		t := c.loadedAt(slot)
		if t == nil && packed {
			t = c.view(slot, scratch)
		}
		if t != nil {
			visit(t)
		}
	}
}

// name returns the name of the topic in a slot that is in use.
func (c *chunk) name(slot uint32) string {
	if t := c.loadedAt(slot); t != nil {
		return t.Name
	}
	return c.packed.name(slot)
}

// nameFilter is a Bloom filter of the segments of names, each with its depth. It rules out a chunk for a pattern
// wherever the pattern's wildcards are.
type nameFilter [64]uint64

// appendProbes appends a hash for each literal segment of a name or pattern.
func appendProbes(dst []uint64, name string) []uint64 {
	depth := uint64(0)
	for segment := range strings.SplitSeq(name, ".") {
		if depth++; segment != "*" && segment != "**" {
			dst = append(dst, xxhash.Sum64String(segment)+depth*0x9e3779b97f4a7c15)
		}
	}
	return dst
}

func probeBits(h uint64) uint64 {
	return 1<<(h>>8&63) | 1<<(h>>16&63) | 1<<(h>>24&63) | 1<<(h>>32&63)
}

func (f *nameFilter) add(name string) {
	for _, h := range appendProbes(make([]uint64, 0, 8), name) {
		f[h%64] |= probeBits(h)
	}
}

func (f *nameFilter) mayHave(probes []uint64) bool {
	for _, h := range probes {
		if probeBits(h)&^f[h%64] != 0 {
			return false
		}
	}
	return true
}
