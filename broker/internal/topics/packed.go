package topics

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/pushd/pushd/protocol/wire"
)

// A packed topic is a byte of these flags, five uvarints, and those that the flags announce, in this order. Most numbers
// are XORed with a value that is probably close to them.
const (
	packedRemovedUpTo = 1 << iota
	packedRemovedAt   // a stamp that is a time
	packedRemovedBy   // a stamp that is a position
	packedQuiet
	packedUnused
	packedChain
	packedPast  // an index into packedTopics.pasts
	packedEnded // a Past that has nothing but its Ended flag; it has no number
)

// packedTopics is the compact form of a chunk's idle topics. It exists only in memory, and is immutable, so snapshots
// share it.
type packedTopics struct {
	packedSummary

	names      string // of the loaded topics too, so that the next packing can usually share them
	numbers    []byte
	pasts      []Past
	nameEnds   [ChunkSlots + 1]uint16
	numberEnds [ChunkSlots + 1]uint16
}

// packedSummary is what a packing takes over from the last one, if no topic has entered or left the chunk. Its bounds
// then also cover the former values of topics.
type packedSummary struct {
	retaining   slotSet // the topics that have events
	newest      uint64  // none of them has an event after this position
	losses      lossRange
	unusedSince int32 // the earliest of the others

	baseMinute int32
	baseEpoch  uint64
	baseTime   Removal // 0 until a topic has such a stamp
}

func (p *packedTopics) name(slot uint32) string {
	return p.names[p.nameEnds[slot%ChunkSlots]:p.nameEnds[slot%ChunkSlots+1]]
}

func (p *packedTopics) encoded(slot uint32) []byte {
	return p.numbers[p.numberEnds[slot%ChunkSlots]:p.numberEnds[slot%ChunkSlots+1]]
}

// add appends the numbers of a topic. minute is as for [Table.Pack].
func (p *packedTopics) add(t *Topic, minute int32) {
	start := len(p.numbers)
	p.numbers = wire.AppendUvarints(append(p.numbers, 0), t.Epoch^p.baseEpoch, t.Last, t.Events(), t.Bytes, t.LastPosition^t.Epoch)
	optional := func(flag byte, number uint64) {
		p.numbers[start] |= flag
		p.numbers = binary.AppendUvarint(p.numbers, number)
	}
	if t.RemovedUpTo != 0 {
		optional(packedRemovedUpTo, t.RemovedUpTo^t.LastPosition)
	}
	if t.RemovedAt > 0 {
		p.baseTime = cmp.Or(p.baseTime, t.RemovedAt)
		optional(packedRemovedAt, uint64(t.RemovedAt^p.baseTime))
	} else if t.RemovedAt < 0 {
		optional(packedRemovedBy, uint64(-t.RemovedAt)^t.LastPosition)
	}
	if t.Events() > 1 { // SkipQuiet does not need it otherwise
		optional(packedQuiet, uint64(t.quiet))
	}
	if t.Events() == 0 {
		unused := cmp.Or(t.UnusedSince, minute)
		p.unusedSince = min(p.unusedSince, unused)
		optional(packedUnused, uint64(uint32(unused^p.baseMinute)))
	}
	if t.chain != 0 {
		optional(packedChain, uint64(t.chain))
	}
	if t.Past.equal(&Past{Ended: true}) {
		p.numbers[start] |= packedEnded
	} else if t.Past != nil {
		optional(packedPast, uint64(len(p.pasts)))
		p.pasts = append(p.pasts, *t.Past)
	}
	p.include(t)
}

func (s *packedSummary) include(t *Topic) {
	s.retaining.set(t.Slot, t.Events() > 0)
	if t.Events() > 0 {
		s.newest = max(s.newest, t.LastPosition)
	}
	if t.LostUpTo() > 0 {
		s.losses.add(t)
	}
}

// decode sets t to a copy of the topic in a slot, and returns t. The copy shares only what never changes: its name and
// its deleted epochs.
func (p *packedTopics) decode(slot uint32, t *Topic) *Topic {
	b := p.encoded(slot)
	flags, r := b[0], uvarints{b, 1}
	*t = Topic{Name: p.name(slot), Slot: slot}
	t.Epoch = r.next() ^ p.baseEpoch
	t.Last = r.next()
	t.First = t.Last + 1 - r.next()
	t.Bytes = r.next()
	t.LastPosition = r.next() ^ t.Epoch
	if flags&packedRemovedUpTo != 0 {
		t.RemovedUpTo = r.next() ^ t.LastPosition
	}
	if flags&packedRemovedAt != 0 {
		t.RemovedAt = Removal(r.next()) ^ p.baseTime
	}
	if flags&packedRemovedBy != 0 {
		t.RemovedAt = RemovalBy(r.next() ^ t.LastPosition)
	}
	if flags&packedQuiet != 0 {
		t.quiet = uint32(r.next())
	}
	if flags&packedUnused != 0 {
		t.UnusedSince = int32(r.next()) ^ p.baseMinute
	}
	if flags&packedChain != 0 {
		t.chain = uint32(r.next())
	}
	if flags&packedPast != 0 {
		t.Past = new(p.pasts[r.next()])
	}
	if flags&packedEnded != 0 {
		t.Past = &Past{Ended: true}
	}
	return t
}

// uvarints reads numbers that this process has written. Unlike [binary.Uvarint], it is inlined.
type uvarints struct {
	b  []byte
	at int
}

func (r *uvarints) next() (number uint64) {
	for shift := uint(0); ; shift += 7 {
		c := r.b[r.at]
		r.at++
		number |= uint64(c&0x7f) << shift
		if c < 0x80 {
			return number
		}
	}
}

// equal reports whether two pasts, which may be nil, are the same.
func (p *Past) equal(other *Past) bool {
	if p == nil || other == nil {
		return p == other
	}
	return p.Deleted == other.Deleted && p.Restore == other.Restore && p.Source == other.Source && p.Ended == other.Ended &&
		slices.Equal(p.Epochs, other.Epochs)
}
