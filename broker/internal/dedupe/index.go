package dedupe

import "hash/maphash"

// index finds a key's newest entry in a ring. It is a hash table with linear probing, because a split rebuilds it
// while publishes wait, and filling a Go map takes several times as long. Forgotten ids stay until the next rebuild.
type index struct {
	cells []uint32 // 0 if free; otherwise a place in the ring plus 1, below the top bits of the key's hash
	seed  maphash.Seed
}

const placeMask = 1<<22 - 1 // a ring is compacted before twice maxIDs

// newIndex indexes a ring, with room for it to grow to n entries, and by three quarters beyond.
func newIndex(r *ring, n int) index {
	x := index{cells: make([]uint32, 2*n+8), seed: maphash.MakeSeed()}
	for place := r.head; place < r.end; place++ {
		x.put(r, place)
	}
	return x
}

func (x index) fits(n int) bool { return 8*n <= 7*len(x.cells) }

// probe returns the cell of a key, or the free cell where it belongs.
func (x index) probe(r *ring, key Key) (cell *uint32, tag uint32) {
	hash := maphash.Comparable(x.seed, key) // seeded, because publishers choose the ids
	tag = uint32(hash>>32) &^ placeMask
	first := uint64(uint32(hash)) * uint64(len(x.cells)) >> 32 // scales the hash to the table without a division
	for i := int(first); ; i++ {
		if i == len(x.cells) {
			i = 0
		}
		cell = &x.cells[i]
		if *cell == 0 || *cell&^placeMask == tag && r.holds(int(*cell&placeMask)-1, key) {
			return cell, tag
		}
	}
}

func (x index) put(r *ring, place int) {
	cell, tag := x.probe(r, r.key(place))
	*cell = tag | uint32(place+1)
}

// find returns the place of a key, or -1.
func (x index) find(r *ring, key Key) int {
	if r.len() == 0 {
		return -1
	}
	cell, _ := x.probe(r, key)
	return int(*cell&placeMask) - 1
}
