package segment

import (
	"encoding/binary"
	"iter"
	"math/bits"
)

// The kernel may reload a mapped page from a damaged disk at any time, and a wrong owner or posting would hide events
// without an error. So every access verifies its cache line against a parity taken when the file was opened. That
// detects any single flipped bit, and misses about one in 65,536 lines of random damage.
const lineBytes = 64

// parityFault is the panic of a failed verification. [guarded] treats it like a memory fault.
type parityFault struct{}

func (parityFault) Addr() uintptr { return 0 }

func appendParities(list []uint16, lines []byte) []uint16 {
	for at := 0; at < len(lines); at += lineBytes {
		list = append(list, parity(lines[at:]))
	}
	return list
}

// parity covers the first line of b. Rotations keep the equal words of a regular column from canceling each other.
func parity(b []byte) uint16 {
	if len(b) < lineBytes {
		var padded [lineBytes]byte
		copy(padded[:], b)
		b = padded[:]
	}
	line := (*[lineBytes]byte)(b)
	word := func(i int) uint64 { return bits.RotateLeft64(binary.LittleEndian.Uint64(line[8*i:]), 7*i) }
	sum := word(0) ^ word(1) ^ word(2) ^ word(3) ^ word(4) ^ word(5) ^ word(6) ^ word(7)
	return uint16(sum % 65521) // a prime divides no power of two
}

// need gives up unless the first byte of b is in memory. The capacity of b ends with the file.
func (m *mapping) need(b []byte) { m.pages.Need(cap(m.bytes) - cap(b)) }

// verify checks the line of the first byte of b, whose capacity ends with the file.
func (m *mapping) verify(b []byte) {
	m.need(b)
	if line := (cap(m.bytes) - cap(b)) / lineBytes; parity(m.bytes[line*lineBytes:]) != m.parities[line] {
		panic(parityFault{})
	}
}

// peek is [Index.number] without the verification, for the steps of a search.
func (x *Index) peek(column []byte, i int) uint32 {
	if x.file != nil {
		x.file.need(column[i*4:])
	}
	return u32(column, i)
}

// number returns element i of a uint32 column. It must run inside [guarded].
func (x *Index) number(column []byte, i int) uint32 {
	if x.file != nil {
		x.file.verify(column[i*4:])
	}
	return u32(column, i)
}

// element returns element i of a column whose elements may span two lines. It must run inside [guarded].
func (x *Index) element(column []byte, i, size int) []byte {
	b := column[i*size:][:size]
	if x.file != nil {
		x.file.verify(b)
		x.file.verify(b[size-1:])
	}
	return b
}

// deciding yields the elements to verify after a binary search among n: the two around its result. The search has
// compared both, so if they are intact, damage elsewhere has not misled it.
func (x *Index) deciding(result, n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for at := max(result-1, 0); x.file != nil && at < min(result+1, n) && yield(at); at++ {
		}
	}
}
