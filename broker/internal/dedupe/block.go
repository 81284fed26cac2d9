package dedupe

import "math/bits"

// block is blockIDs ids that never change. Their numbers are close to each other, so it stores each as its distance
// from the least of its kind, in as many bits as the greatest distance needs (frame-of-reference encoding).
type block struct {
	keys      *[blockIDs]Key // allocated separately, since they fill a size class exactly
	least     numbers
	widths    [len(numbers{})]uint // in bits
	rowBits   uint                 // the sum of widths
	distances bitString            // a row per id
}

// numbers are the fields of a [SeenID] besides its key.
type numbers [5]uint64

func (s *SeenID) numbers() numbers {
	return numbers{s.Offset, s.Epoch, s.Position, uint64(s.Time), s.Publish}
}

func newBlock(ids []SeenID) *block {
	b := &block{keys: new([blockIDs]Key), least: ids[0].numbers()}
	greatest := b.least
	for i := range ids {
		for k, n := range ids[i].numbers() {
			b.least[k], greatest[k] = min(b.least[k], n), max(greatest[k], n)
		}
	}
	for k := range b.widths {
		b.widths[k] = uint(bits.Len64(greatest[k] - b.least[k]))
		b.rowBits += b.widths[k]
	}
	b.distances = make(bitString, (blockIDs*b.rowBits+63)/64)
	var bit uint
	for i := range ids {
		b.keys[i] = ids[i].Key
		for k, n := range ids[i].numbers() {
			b.distances.put(bit, b.widths[k], n-b.least[k])
			bit += b.widths[k]
		}
	}
	return b
}

func (b *block) at(i int) SeenID {
	n, bit := b.least, uint(i)*b.rowBits
	for k, width := range b.widths {
		n[k] += b.distances.get(bit, width)
		bit += width
	}
	return SeenID{Key: b.keys[i], Offset: n[0], Epoch: n[1], Position: n[2], Time: int64(n[3]), Publish: n[4]}
}

// bitString holds numbers of 0 to 64 bits at any bit offset.
type bitString []uint64

// put stores a number in bits that are still zero.
func (s bitString) put(bit, width uint, n uint64) {
	word, shift := bit/64, bit%64
	if width > 0 {
		s[word] |= n << shift
	}
	if shift+width > 64 {
		s[word+1] |= n >> (64 - shift)
	}
}

func (s bitString) get(bit, width uint) (n uint64) {
	word, shift := bit/64, bit%64
	if width > 0 {
		n = s[word] >> shift
	}
	if shift+width > 64 {
		n |= s[word+1] << (64 - shift)
	}
	return n & (1<<width - 1)
}
