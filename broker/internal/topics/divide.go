package topics

import "slices"

// RemoveFunc removes the topics whose names match, without searching the order for each.
func (tt *Table) RemoveFunc(match func(name string) bool) {
	matches, _ := tt.mark(match)
	for i, block := range tt.order {
		tt.order[i] = shrunk(slices.DeleteFunc(block, func(slot uint32) bool { return matches[slot] }))
	}
	tt.order = slices.DeleteFunc(tt.order, func(block []uint32) bool { return len(block) == 0 })
	for slot := range tt.Used {
		if matches[slot] {
			tt.unlink(slot)
		}
	}
}

// mark reports by slot which names match, and counts them.
func (tt *Table) mark(match func(name string) bool) (matches []bool, n int) {
	matches = make([]bool, tt.Used)
	for slot := range tt.Used {
		if tt.chunkOf(slot).has(slot) && match(tt.name(slot)) {
			matches[slot] = true
			n++
		}
	}
	return matches, n
}
