package dedupe

import (
	"iter"
	"slices"
)

const blockIDs = 1024

// ring is a queue of ids, oldest first, at the places from head up to end. It consists of blocks because growing one
// slice would copy up to 100 MB while publishes wait. Blocks never change, so rings can share them.
type ring struct {
	blocks    []*block // nil before the block of head
	newest    []SeenID // after the last block
	head, end int
}

func (r *ring) len() int { return r.end - r.head }

func (r *ring) at(place int) SeenID {
	if place/blockIDs == len(r.blocks) {
		return r.newest[place%blockIDs]
	}
	return r.blocks[place/blockIDs].at(place % blockIDs)
}

func (r *ring) key(place int) Key {
	if place/blockIDs == len(r.blocks) {
		return r.newest[place%blockIDs].Key
	}
	return r.blocks[place/blockIDs].keys[place%blockIDs]
}

func (r *ring) push(s SeenID) {
	r.newest = append(r.newest, s)
	r.end++
	if len(r.newest) == blockIDs {
		r.blocks, r.newest = append(r.blocks, newBlock(r.newest)), r.newest[:0]
	}
}

// pop forgets the oldest id.
func (r *ring) pop() {
	if r.head++; r.head%blockIDs == 0 {
		r.blocks[r.head/blockIDs-1] = nil
	}
}

// holds reports whether a place has an id with the key that is not forgotten.
func (r *ring) holds(place int, key Key) bool { return place >= r.head && r.key(place) == key }

// from returns an independent ring of the ids from a place on. Their places change.
func (r *ring) from(place int) ring {
	head := place % blockIDs
	return ring{blocks: slices.Clone(r.blocks[place/blockIDs:]), newest: slices.Clone(r.newest), head: head, end: head + r.end - place}
}

func (r *ring) all() iter.Seq[SeenID] {
	return func(yield func(SeenID) bool) {
		for place := r.head; place < r.end; place++ {
			if !yield(r.at(place)) {
				return
			}
		}
	}
}
