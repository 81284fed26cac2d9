package topics

import "maps"

// slotsByHash maps the hash of a name to the first slot in the chain of topics that share it. A Go map never shrinks, so
// each shard is copied once it has lost most of its entries; the shards keep that pause short.
type slotsByHash [32]struct {
	slots map[uint32]uint32
	peak  int
}

// reserve makes room for a number of topics in an empty map.
func (m *slotsByHash) reserve(topics int) {
	for i := range m {
		if share := topics / len(m); share > 0 {
			m[i].slots, m[i].peak = make(map[uint32]uint32, share), share
		}
	}
}

func (m *slotsByHash) get(hash uint64) (slot uint32, ok bool) {
	slot, ok = m[hash>>59].slots[uint32(hash)]
	return slot, ok
}

func (m *slotsByHash) set(hash uint64, slot uint32) {
	shard := &m[hash>>59]
	if shard.slots == nil {
		shard.slots = map[uint32]uint32{}
	}
	shard.slots[uint32(hash)] = slot
	shard.peak = max(shard.peak, len(shard.slots))
}

func (m *slotsByHash) remove(hash uint64) {
	shard := &m[hash>>59]
	if delete(shard.slots, uint32(hash)); len(shard.slots) < shard.peak/4 {
		shard.slots, shard.peak = maps.Collect(maps.All(shard.slots)), len(shard.slots)
	}
}
