package copies

import (
	"hash/crc32"
	"slices"
)

// An entry has, from its highest bits down, a hash of an original's topic, the low bits of its offset, and the copy's offset
// within its block.
const (
	offsetBits = 23
	placeBits  = 13
	topicShift = offsetBits + placeBits

	blockCopies = 1 << placeBits
	entryBytes  = 8
	blockBytes  = 56 // without its entries
)

// Index finds the copies in one epoch of a topic by their originals. It stores hashes, so it can also return other copies.
// The zero value is empty.
type Index struct{ blocks []block }

// block has the entries of consecutive copies.
type block struct {
	first    uint64 // offset
	from, to uint64 // positions of the first and the last copy
	entries  []uint64
	unsorted bool
}

// Query is the form in which an index looks for originals.
type Query []span

// span is the entries that may belong to one original, or to all of a topic.
type span struct{ from, to uint64 }

// NewQuery returns the query for the copies of some originals.
func NewQuery(list []Originals) (q Query) {
	for _, o := range list {
		topic := topicKey(o.Topic)
		if o.isDeletion() {
			q = append(q, span{topic, topic | (1<<topicShift - 1)})
		}
		for _, offset := range o.Offsets {
			key := topic | offsetKey(offset)
			q = append(q, span{key, key | (blockCopies - 1)})
		}
	}
	return q
}

// Add indexes a copy that follows all earlier ones. [Index.Sort] must precede the next search.
func (x *Index) Add(c Copy, position uint64) {
	if len(c.Of) == 0 {
		return
	}
	if n := len(x.blocks); n == 0 || c.At.Offset-x.blocks[n-1].first >= blockCopies {
		x.closeBlock()
		x.blocks = append(x.blocks, block{first: c.At.Offset, from: position})
	}
	b := &x.blocks[len(x.blocks)-1]
	b.to, b.unsorted = position, true
	for _, r := range c.Of {
		b.entries = append(b.entries, topicKey(r.Topic)|offsetKey(r.Offset)|(c.At.Offset-b.first))
	}
}

// Sort makes the added copies searchable.
func (x *Index) Sort() {
	if n := len(x.blocks); n > 0 && x.blocks[n-1].unsorted {
		slices.Sort(x.blocks[n-1].entries)
		x.blocks[n-1].unsorted = false
	}
}

// closeBlock frees the spare capacity of the last block.
func (x *Index) closeBlock() {
	x.Sort()
	if n := len(x.blocks); n > 0 {
		x.blocks[n-1].entries = slices.Clone(x.blocks[n-1].entries)
	}
}

// Candidates returns the first offsets after another whose copies may be those of a query, at most limit, in order.
func (x *Index) Candidates(q Query, after uint64, limit int) (offsets []uint64) {
	for _, b := range x.blocks {
		if len(offsets) < limit && b.first+blockCopies > after {
			offsets = append(offsets, b.candidates(q, after)...)
		}
	}
	return offsets[:min(len(offsets), limit)]
}

func (b *block) candidates(q Query, after uint64) (offsets []uint64) {
	for _, s := range q {
		for i, _ := slices.BinarySearch(b.entries, s.from); i < len(b.entries) && b.entries[i] <= s.to; i++ {
			if offset := b.first + b.entries[i]%blockCopies; offset > after {
				offsets = append(offsets, offset)
			}
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

// Prune forgets copies whose records are gone. isStored reports whether there is any between two positions, inclusively.
func (x *Index) Prune(isStored func(from, to uint64) bool) {
	x.blocks = slices.DeleteFunc(x.blocks, func(b block) bool { return !isStored(b.from, b.to) })
}

// Bytes returns the memory that the index takes.
func (x *Index) Bytes() int64 {
	size := cap(x.blocks) * blockBytes
	for _, b := range x.blocks {
		size += cap(b.entries) * entryBytes
	}
	return int64(size)
}

func topicKey(topic string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(topic))) << topicShift }

func offsetKey(offset uint64) uint64 { return offset % (1 << offsetBits) << placeBits }
