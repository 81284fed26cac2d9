package topics

import (
	"math"
	"slices"
	"time"
)

const (
	busyPositions = 16 << 10 // a topic is idle if it has no event among so many of the newest,
	quietTicks    = 2        // or none since the minute has changed so often

	packSlack = 16  // idle or removed topics that pay for packing a chunk again
	maxPacked = 256 // chunks that the end of one change packs
)

// Packing says which topics a table packs. It changes no result.
type Packing int

const (
	PackIdle   Packing = iota // those without recent events
	PackAlways                // all of them, at the end of each change; for tests
	PackNever                 // for tests
)

// packer is the part of a table that decides when to pack.
type packer struct {
	packing Packing
	end     uint64 // position of the newest record

	minute       int32  // of the last call of Pack
	tick         uint32 // how often that has changed
	endAtTick    uint64
	activeBefore uint64 // the positions before this one were taken quietTicks ago

	changes int // topics that were created, loaded, emptied or removed during this change
	hand    int // the chunk that the next of them pays for examining

	names, numbers []byte // room for packing
}

// Minute converts a time to the unit of [Topic.UnusedSince].
func Minute(t time.Time) int32 { return int32(t.Unix() / 60) }

// idleBefore returns the position before which the last event of an idle topic lies.
func (p *packer) idleBefore() uint64 {
	switch p.packing {
	case PackIdle:
		return max(p.end-min(p.end, busyPositions), p.activeBefore)
	case PackAlways:
		return math.MaxUint64
	}
	return 0
}

func (t *Topic) isIdle(before uint64) bool { return t.Events() == 0 || t.LastPosition < before }

// noteChange follows a change of the topics that a chunk has in memory. frees says that packing would undo it at once.
func (p *packer) noteChange(c *chunk, frees bool) {
	p.changes++
	c.changedAt = p.tick
	if frees {
		c.slack.Add(1)
	}
}

// Pack compacts the idle topics in the first chunk, from a slot on, where that may be worthwhile. It returns the slot to
// continue at, or false at the end. Pointers to topics become stale, so it needs the write lock. minute is the present
// value for [Topic.UnusedSince].
func (tt *Table) Pack(from uint32, minute int32) (next uint32, more bool) {
	tt.settleLoans()
	if minute != tt.minute {
		tt.minute, tt.tick, tt.activeBefore, tt.endAtTick = minute, tt.tick+1, tt.endAtTick+1, tt.end
	}
	for first := from - from%ChunkSlots; first < tt.Used; first += ChunkSlots {
		if tt.isDue(tt.chunkOf(first)) {
			tt.packIfWorthwhile(first, minute)
			return first + ChunkSlots, true
		}
	}
	return 0, false
}

// packSome examines one chunk for each topic that has changed. Neither a replay nor a pass over all topics can then
// outrun the packing.
func (tt *Table) packSome(now func() time.Time) {
	left := min(tt.changes, len(tt.chunks))
	if tt.packing == PackAlways {
		left = len(tt.chunks)
	}
	for packed := 0; left > 0 && packed < maxPacked; left-- {
		tt.hand = (tt.hand + 1) % len(tt.chunks)
		if tt.isDue(tt.chunks[tt.hand]) {
			tt.packIfWorthwhile(uint32(tt.hand*ChunkSlots), Minute(now()))
			packed++
		}
	}
	tt.changes = 0
}

// isDue reports whether a chunk, which may be nil, can have enough to pack.
func (p *packer) isDue(c *chunk) bool {
	if c == nil || p.packing == PackNever || c.count.Load()+c.removed < p.worthwhile(c) {
		return false
	}
	return c.slack.Load() >= packSlack || c.busyAt < p.idleBefore() || p.isQuiet(c)
}

// isQuiet reports whether all topics of a chunk are idle, and likely to stay so.
func (p *packer) isQuiet(c *chunk) bool {
	return p.tick-c.changedAt >= quietTicks && c.active < p.idleBefore()
}

// worthwhile returns the number of idle or removed topics for which a chunk is packed.
func (p *packer) worthwhile(c *chunk) int32 {
	if p.packing == PackAlways || p.isQuiet(c) {
		return 1
	}
	return packSlack
}

func (tt *Table) packIfWorthwhile(first uint32, minute int32) {
	c, idleBefore := tt.chunkOf(first), tt.idleBefore()
	slack := c.removed
	c.each(first, false, nil, func(t *Topic) {
		if t.isIdle(idleBefore) {
			slack++
		}
	})
	c.slack.Store(slack)
	c.busyAt = tt.end
	if slack >= tt.worthwhile(c) {
		tt.pack(first, idleBefore, minute)
	}
}

// pack replaces the packed form of a chunk by one that also has its idle loaded topics. No topic is on loan.
func (tt *Table) pack(first uint32, idleBefore uint64, minute int32) {
	c := tt.chunkOf(first)
	p := tt.beginPacked(c, first, minute)
	var scratch Topic
	for slot := first; slot < first+ChunkSlots; slot++ {
		switch t := c.loadedAt(slot); {
		case t != nil && t.isIdle(idleBefore):
			p.add(t, minute)
			tt.unload(c, t)
		case t != nil || !c.has(slot):
		case c.regrouped || c.packed.encoded(slot)[0]&packedPast != 0:
			p.add(c.packed.decode(slot, &scratch), minute)
		default:
			p.numbers = append(p.numbers, c.packed.encoded(slot)...)
		}
		p.numberEnds[slot-first+1] = uint16(len(p.numbers))
	}
	tt.numbers, p.numbers, p.pasts = p.numbers, slices.Clone(p.numbers), slices.Clone(p.pasts)
	tt.bytes.Add(p.size() - c.packed.size())
	c.packed, c.removed, c.regrouped = p, 0, false
	c.slack.Store(0)
}

// beginPacked returns the next packed form of a chunk, with the names but without the numbers.
func (tt *Table) beginPacked(c *chunk, first uint32, minute int32) *packedTopics {
	p := &packedTopics{numbers: tt.numbers[:0]}
	if !c.regrouped {
		p.packedSummary, p.names, p.nameEnds = c.packed.packedSummary, c.packed.names, c.packed.nameEnds
		return p
	}
	if c.removed > 0 {
		c.names = nameFilter{}
	}
	names := tt.names[:0]
	for slot := first; slot < first+ChunkSlots; slot++ {
		if c.has(slot) {
			names = append(names, c.name(slot)...)
		}
		if c.has(slot) && c.removed > 0 {
			c.names.add(c.name(slot))
		}
		p.nameEnds[slot-first+1] = uint16(len(names))
	}
	tt.names, p.names = names, string(names)
	p.unusedSince, p.baseMinute = math.MaxInt32, minute
	if t := c.view(first, new(Topic)); t != nil {
		p.baseEpoch = t.Epoch
	}
	return p
}

// EachUnused visits those topics of the chunk that begins at a slot which have had no events since the minute before,
// or longer. It notes the present minute in topics that have just become empty, so it needs the write lock.
func (tt *Table) EachUnused(first uint32, present, before int32, visit func(*Topic)) {
	c := tt.chunkOf(first)
	if c == nil {
		return
	}
	var scratch Topic
	c.each(first, c.packed != nil && c.packed.unusedSince <= before, &scratch, func(t *Topic) {
		switch {
		case t.Events() > 0:
			t.UnusedSince = 0
		case t.UnusedSince == 0:
			t.UnusedSince = present
		case t.UnusedSince <= before:
			visit(t)
		}
	})
}
