package topics

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

const (
	orderBlock = 512 // slots in a block, at most
	orderRun   = 32  // slots that a walk prefetches
)

// placeOf returns where a name is in the order, or would be. There must be a block.
func (tt *Table) placeOf(name string) (block, at int) {
	blocks := tt.order
	block = max(0, sort.Search(len(blocks), func(i int) bool { return tt.name(blocks[i][0]) > name })-1)
	return block, sort.Search(len(blocks[block]), func(i int) bool { return tt.name(blocks[block][i]) >= name })
}

func (tt *Table) addToOrder(t *Topic) {
	if len(tt.order) == 0 {
		tt.order = [][]uint32{append(make([]uint32, 0, orderBlock), t.Slot)}
		return
	}
	b, at := tt.placeOf(t.Name)
	if full := tt.order[b]; len(full) == orderBlock {
		half := orderBlock / 2
		if at == orderBlock {
			half = orderBlock // names often come in order: leave the block full
		}
		tt.order = slices.Insert(tt.order, b+1, append(make([]uint32, 0, orderBlock), full[half:]...))
		tt.order[b] = full[:half]
		if at >= half {
			b, at = b+1, at-half
		}
	}
	tt.order[b] = slices.Insert(tt.order[b], at, t.Slot)
}

// sortOrder makes the order of a table without free slots. That is several times faster than adding each topic.
func (tt *Table) sortOrder() {
	type named struct {
		name string
		slot uint32
	}
	list := make([]named, tt.Used)
	for slot := range tt.Used {
		list[slot] = named{tt.name(slot), slot}
	}
	slices.SortFunc(list, func(a, b named) int { return strings.Compare(a.name, b.name) })
	for part := range slices.Chunk(list, orderBlock) {
		block := make([]uint32, len(part), orderBlock)
		for i := range part {
			block[i] = part[i].slot
		}
		tt.order = append(tt.order, block)
	}
}

func (tt *Table) removeFromOrder(t *Topic) {
	b, at := tt.placeOf(t.Name)
	if tt.order[b] = slices.Delete(tt.order[b], at, at+1); len(tt.order[b]) == 0 {
		tt.order = slices.Delete(tt.order, b, b+1)
	} else {
		tt.order[b] = shrunk(tt.order[b])
	}
}

// shrunk returns a block, or a smaller copy if most of it is free.
func shrunk(block []uint32) []uint32 {
	if len(block) < cap(block)/4 {
		return slices.Clone(block)
	}
	return block
}

// countBelow returns an upper bound for the number of topics that have a prefix.
func (tt *Table) countBelow(prefix string) int {
	if len(tt.order) == 0 {
		return 0
	}
	firstBlock, first := tt.placeOf(prefix)
	lastBlock, last := tt.placeOf(prefix + "\xff")
	return min(tt.count, (lastBlock-firstBlock)*orderBlock+last-first)
}

// runsFrom yields the slots in the order of their names, from a name on, a few at a time.
func (tt *Table) runsFrom(from string) iter.Seq[[]uint32] {
	return func(yield func([]uint32) bool) {
		if len(tt.order) == 0 {
			return
		}
		for b, at := tt.placeOf(from); b < len(tt.order); b, at = b+1, 0 {
			for run := range slices.Chunk(tt.order[b][at:], orderRun) {
				if !yield(run) {
					return
				}
			}
		}
	}
}

// slotsFrom is [Table.runsFrom] for one slot at a time.
func (tt *Table) slotsFrom(from string) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for run := range tt.runsFrom(from) {
			for _, slot := range run {
				if !yield(slot) {
					return
				}
			}
		}
	}
}

// prefetch reads a byte of the name and of the numbers of some packed topics. The processor overlaps these cache misses,
// which halves the time of a walk. It is not inlined, since the compiler would then drop the reads.
//
//go:noinline
func (tt *Table) prefetch(slots []uint32) (sum byte) {
	for _, slot := range slots {
		if c := tt.chunkOf(slot); c.loadedAt(slot) == nil && c.packed.name(slot) != "" {
			sum += c.packed.name(slot)[0] + c.packed.encoded(slot)[0]
		}
	}
	return sum
}

// Ascend visits the topics in the order of their names, from a name on, until visit returns false.
func (tt *Table) Ascend(from string, visit func(*Topic) bool) {
	for slot := range tt.slotsFrom(from) {
		if !visit(tt.At(slot)) {
			return
		}
	}
}

// Walk is [Table.Ascend] for a caller that uses a topic only during its visit, and is faster.
func (tt *Table) Walk(from string, visit func(*Topic) bool) {
	w := walker{table: tt}
	for run := range tt.runsFrom(from) {
		tt.prefetch(run)
		for _, slot := range run {
			if !w.show(slot, visit) {
				return
			}
		}
	}
}

// EachRetaining visits at most limit topics that have events and a prefix, in order and from a name on. It returns the
// name to continue at, or "" at the end. A topic is valid only during its visit.
func (tt *Table) EachRetaining(prefix, from string, limit int, visit func(*Topic)) (next string) {
	skipped, w := 0, walker{table: tt}
	examine := func(t *Topic) bool {
		if t.Events() > 0 {
			visit(t)
		}
		return true
	}
	for slot := range tt.slotsFrom(max(prefix, from)) {
		mayRetain := tt.chunkOf(slot).mayRetain(slot)
		if skipped++; !mayRetain && skipped < orderBlock {
			continue
		}
		switch name := tt.name(slot); {
		case !strings.HasPrefix(name, prefix):
			return ""
		case limit == 0:
			return name
		case mayRetain:
			w.show(slot, examine)
		}
		limit, skipped = limit-1, 0
	}
	return ""
}
