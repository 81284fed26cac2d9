package topics

import "iter"

// View has the topics of a table at one time, and needs no lock. It shares the packed ones with the table.
type View struct {
	chunks []chunkView
	count  int
}

type chunkView struct {
	used   slotSet
	packed *packedTopics
	loaded []Topic // in the order of their slots
}

// View returns the topics as they are now. It copies only the loaded ones.
func (tt *Table) View() *View {
	v := &View{chunks: make([]chunkView, len(tt.chunks)), count: tt.count}
	for i, c := range tt.chunks {
		if c == nil {
			continue
		}
		loaded := make([]Topic, 0, c.count.Load())
		c.each(uint32(i*ChunkSlots), false, nil, func(t *Topic) { loaded = append(loaded, t.clone()) })
		v.chunks[i] = chunkView{c.used, c.packed, loaded}
	}
	return v
}

// ViewFunc is [Table.View] for the topics whose names match.
func (tt *Table) ViewFunc(match func(name string) bool) *View {
	v := tt.View()
	for slot := range tt.Used {
		if tt.chunkOf(slot).has(slot) && !match(tt.name(slot)) {
			v.chunks[slot/ChunkSlots].used.set(slot, false)
			v.count--
		}
	}
	return v
}

// Len returns the number of topics.
func (v *View) Len() int { return v.count }

// All visits the topics in the order of their slots. A topic is valid only during its visit, which must not change it.
func (v *View) All() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		var scratch Topic
		for i, c := range v.chunks {
			for slot := uint32(i * ChunkSlots); slot < uint32(i+1)*ChunkSlots; slot++ {
				if t := c.take(slot, &scratch); t != nil && !yield(t) {
					return
				}
			}
		}
	}
}

// take is [chunk.view] for a caller that asks for each slot in turn.
func (c *chunkView) take(slot uint32, scratch *Topic) (t *Topic) {
	if len(c.loaded) > 0 && c.loaded[0].Slot == slot {
		t, c.loaded = &c.loaded[0], c.loaded[1:]
	}
	switch {
	case !c.used.has(slot):
		return nil
	case t == nil:
		return c.packed.decode(slot, scratch)
	}
	return t
}
