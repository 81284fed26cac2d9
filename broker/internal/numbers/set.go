// Package numbers is a set of positions or offsets. Numbers that are close to each other take about two bytes each,
// and a copy shares them, so that a snapshot can take one under a lock and encode it later.
package numbers

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/pushd/pushd/protocol/wire"
)

const blockSize = 1 << 11 // consecutive numbers; adding one copies its block

// Set is a set of numbers. The zero value is empty. It is not safe for concurrent use.
type Set struct {
	blocks map[uint64][]uint16 // by first number: the sorted distances from it; replaced, never changed, and never empty
}

func split(n uint64) (block uint64, distance uint16) { return n - n%blockSize, uint16(n % blockSize) }

// IsEmpty reports whether the set has no number.
func (s *Set) IsEmpty() bool { return len(s.blocks) == 0 }

// Has reports whether the set has a number.
func (s *Set) Has(n uint64) bool {
	block, distance := split(n)
	_, found := slices.BinarySearch(s.blocks[block], distance)
	return found
}

// HasBetween reports whether the set has a number from first to last, inclusive.
func (s *Set) HasBetween(first, last uint64) bool {
	for block, list := range s.blocks {
		if block > last || block+blockSize-1 < first {
			continue
		}
		i, _ := slices.BinarySearch(list, uint16(max(first, block)-block))
		if i < len(list) && block+uint64(list[i]) <= last {
			return true
		}
	}
	return false
}

// Add adds a number.
func (s *Set) Add(n uint64) {
	block, distance := split(n)
	list := s.blocks[block]
	i, found := slices.BinarySearch(list, distance)
	if found {
		return
	}
	if s.blocks == nil {
		s.blocks = map[uint64][]uint16{}
	}
	s.blocks[block] = slices.Concat(list[:i], []uint16{distance}, list[i:])
}

// Blocks lists the parts of the set for [Set.DeleteFunc], in no order.
func (s *Set) Blocks() []uint64 { return slices.Collect(maps.Keys(s.blocks)) }

// DeleteFunc removes the numbers of one block for which unwanted returns true. If unwanted panics, the set is unchanged.
func (s *Set) DeleteFunc(block uint64, unwanted func(n uint64) bool) {
	list := s.blocks[block]
	kept := slices.DeleteFunc(slices.Clone(list), func(distance uint16) bool { return unwanted(block + uint64(distance)) })
	if len(kept) == 0 {
		delete(s.blocks, block)
	} else if len(kept) < len(list) {
		s.blocks[block] = slices.Clone(kept)
	}
}

// Clone returns an independent copy.
func (s *Set) Clone() Set { return Set{maps.Clone(s.blocks)} }

// Append appends the encoding: the count, then each number's difference from the one before.
func (s *Set) Append(dst []byte) []byte {
	count := 0
	for _, list := range s.blocks {
		count += len(list)
	}
	dst = binary.AppendUvarint(dst, uint64(count))
	var last uint64
	for _, block := range slices.Sorted(maps.Keys(s.blocks)) {
		for _, distance := range s.blocks[block] {
			n := block + uint64(distance)
			dst = binary.AppendUvarint(dst, n-last)
			last = n
		}
	}
	return dst
}

// Read decodes what [Set.Append] has written.
func Read(r *wire.BinaryReader) Set {
	s := Set{map[uint64][]uint16{}}
	var n uint64
	for range r.Count(1<<30, 1) {
		n += r.Uvarint()
		block, distance := split(n)
		s.blocks[block] = append(s.blocks[block], distance)
	}
	return s
}
