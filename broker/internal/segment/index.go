package segment

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
)

// Index says where the records of one segment are, and of which topic each is. Records are numbered from 0, in the
// order of the segment. The columns are little-endian arrays: in memory while the segment grows, parts of a mapped file
// once it is sealed (index_file.go).
//
// Postings are lists of record numbers, sorted by owner and then by number. A growing segment has a list for each 4,096
// records, and its newest records are searched one by one. A sealed segment has one list.
type Index struct {
	offsets   []byte // uint32: offset of the record in the file
	owners    []byte // uint32: the topic's slot; in a sealed index the topic's place in the directory
	times     []byte // int64: nanoseconds since 1970, never going back
	positions []byte // uint32: position - first; nil: no record is missing in between
	postings  []postings
	directory []byte   // by topic: its TopicID, ascending, and the hash of its name; nil: the index is not sealed
	file      *mapping // nil if the columns are in memory

	// firstOwner is added to the owner numbers that a rebuilt index returns. Callers may have cached those of the
	// unreadable file, which can mean other topics.
	firstOwner uint32
}

// postings are the numbers of some records, uint32, sorted by owner and then by number.
type postings struct {
	from, to int // the records that are in the list
	numbers  []byte
}

const (
	postingsRecords = 4096
	directoryEntry  = 16 + 8 // bytes
)

// TopicID identifies a topic in index files. It is the beginning of the SHA-256 of the name, so that nobody can choose
// a name with the id of another one.
type TopicID [16]byte

// IDOf returns the id of a topic.
func IDOf(name string) (id TopicID) {
	sum := sha256.Sum256([]byte(name))
	copy(id[:], sum[:])
	return id
}

// Topic identifies a topic to an index. Its id is computed when the first sealed index needs it.
type Topic struct {
	Name string
	Slot uint32
	id   TopicID
}

func u32(column []byte, i int) uint32 { return binary.LittleEndian.Uint32(column[i*4:]) }

// Len returns how many records there are.
func (x *Index) Len() int { return len(x.offsets) / 4 }

// Sealed reports whether the index is a file, so that it takes no more records.
func (x *Index) Sealed() bool { return x.directory != nil }

// Sparse reports whether records are missing in between.
func (x *Index) Sparse() bool { return x.positions != nil }

// Time returns when record i was stored, in nanoseconds since 1970.
//
//go:noinline
func (x *Index) Time(i int) int64 {
	return guarded(x, func(x *Index) int64 { return int64(binary.LittleEndian.Uint64(x.element(x.times, i, 8))) })
}

// Before returns how many records are older than a time.
func (x *Index) Before(ns int64) int {
	return sort.Search(x.Len(), func(i int) bool { return x.Time(i) >= ns })
}

// Owner returns the number of the topic of record i in this index. Until the index is sealed, that is the slot of the
// topic.
//
//go:noinline
func (x *Index) Owner(i int) uint32 {
	return guarded(x, func(x *Index) uint32 { return x.firstOwner + x.number(x.owners, i) })
}

// Key returns the hash and the id of the topic with an owner number in a sealed index. ok is false if the index is
// damaged.
//
//go:noinline
func (x *Index) Key(owner uint32) (hash uint64, id TopicID, ok bool) {
	ok = guarded(x, func(x *Index) bool {
		if owner < x.firstOwner || int(owner-x.firstOwner) >= len(x.directory)/directoryEntry {
			return false
		}
		entry := x.element(x.directory, int(owner-x.firstOwner), directoryEntry)
		hash, id = binary.LittleEndian.Uint64(entry[16:]), TopicID(entry[:16])
		return true
	})
	return hash, id, ok
}

// KeyOf is [Index.Key] for the topic of record i.
func (x *Index) KeyOf(i int) (hash uint64, id TopicID, ok bool) {
	if hash, id, ok = x.Key(x.Owner(i)); ok {
		return hash, id, true
	}
	return x.Key(x.Owner(i)) // the index may have been rebuilt between the two calls
}

// Close unmaps the index file.
func (x *Index) Close() {
	if x.file != nil {
		x.file.pages.Close()
	}
}

// relative returns a record's position minus the segment's first.
//
//go:noinline
func (x *Index) relative(i int) uint64 {
	if x.positions == nil {
		return uint64(i)
	}
	return guarded(x, func(x *Index) uint64 { return uint64(x.number(x.positions, i)) })
}

// locate returns the number of the first record at a relative position or after it.
//
//go:noinline
func (x *Index) locate(relative uint64) int {
	if x.positions == nil {
		return int(min(relative, uint64(x.Len())))
	}
	return guarded(x, func(x *Index) int {
		i := sort.Search(x.Len(), func(i int) bool { return uint64(x.peek(x.positions, i)) >= relative })
		for at := range x.deciding(i, x.Len()) {
			x.number(x.positions, at)
		}
		return i
	})
}

// add appends a record to a growing index.
func (x *Index) add(slot, offset uint32, time int64) {
	x.offsets = binary.LittleEndian.AppendUint32(x.offsets, offset)
	x.owners = binary.LittleEndian.AppendUint32(x.owners, slot)
	x.times = binary.LittleEndian.AppendUint64(x.times, uint64(time))
	if from := x.listed(); x.Len()-from == postingsRecords {
		x.postings = append(x.postings, postings{from, x.Len(), sortByOwner(x.owners, from, x.Len())})
	}
}

// listed returns how many records are in postings.
func (x *Index) listed() int {
	if n := len(x.postings); n > 0 {
		return x.postings[n-1].to
	}
	return 0
}

// sortByOwner makes the postings of some records.
func sortByOwner(owners []byte, from, to int) []byte {
	keys := make([]uint64, to-from)
	for i := range keys {
		keys[i] = uint64(u32(owners, from+i))<<32 | uint64(from+i)
	}
	slices.Sort(keys)
	numbers := make([]byte, 0, 4*len(keys))
	for _, k := range keys {
		numbers = binary.LittleEndian.AppendUint32(numbers, uint32(k))
	}
	return numbers
}

// ownerOf returns the number of a topic in the owners column. ok is false if the topic has no records here.
func (x *Index) ownerOf(t *Topic) (owner uint32, ok bool) {
	if !x.Sealed() {
		return t.Slot, true
	}
	if t.id == (TopicID{}) {
		t.id = IDOf(t.Name)
	}
	n := x.topics()
	i := searchNear(n, x.guessPlace(t.id), func(i int) bool { return bytes.Compare(x.idAt(i), t.id[:]) >= 0 })
	for at := range x.deciding(i, n) {
		x.element(x.directory, at, directoryEntry)
	}
	return uint32(i), i < n && bytes.Equal(x.idAt(i), t.id[:])
}

func (x *Index) topics() int { return len(x.directory) / directoryEntry }

func (x *Index) idAt(i int) []byte {
	id := x.directory[i*directoryEntry:][:16]
	if x.file != nil {
		x.file.need(id)
		x.file.need(id[15:])
	}
	return id
}

// bound returns the first place in a list whose record comes at or after record number of owner.
func (x *Index) bound(l postings, owner uint32, number int) int {
	lo, hi := 0, len(l.numbers)/4
	if x.file != nil {
		lo = x.searchPostings(l, owner, number)
		hi = lo
	}
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		n := u32(l.numbers, mid)
		if by := u32(x.owners, int(n)); by < owner || by == owner && int(n) < number {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	for at := range x.deciding(lo, len(l.numbers)/4) {
		x.number(x.owners, int(x.number(l.numbers, at)))
	}
	return lo
}

// postingsFrom returns the lists that have records from number lo on.
func (x *Index) postingsFrom(lo int) []postings {
	return x.postings[sort.Search(len(x.postings), func(i int) bool { return x.postings[i].to > lo }):]
}

// count returns how many of an owner's records have numbers from lo to before hi.
func (x *Index) count(owner uint32, lo, hi int) (n int) {
	for _, l := range x.postingsFrom(lo) {
		if l.from >= hi {
			break
		}
		n += x.bound(l, owner, hi) - x.bound(l, owner, lo)
	}
	for i := max(lo, x.listed()); i < hi; i++ {
		if u32(x.owners, i) == owner {
			n++
		}
	}
	return n
}

// visit calls f with an owner's records from number lo on, until f returns false.
func (x *Index) visit(owner uint32, lo int, f func(i int) bool) (more bool) {
	for _, l := range x.postingsFrom(lo) {
		for at := x.bound(l, owner, lo); at < len(l.numbers)/4; at++ {
			n := int(x.number(l.numbers, at))
			if n >= x.Len() || x.number(x.owners, n) != owner {
				break
			}
			if !f(n) {
				return false
			}
		}
	}
	for i := max(lo, x.listed()); i < x.Len(); i++ {
		if u32(x.owners, i) == owner && !f(i) {
			return false
		}
	}
	return true
}

// fromEnd is [Segment.FromEnd] for an owner.
func (x *Index) fromEnd(owner uint32, back int) (i, left int, ok bool) {
	for i := x.Len() - 1; i >= x.listed(); i-- {
		if u32(x.owners, i) != owner {
			continue
		}
		if back == 0 {
			return i, 0, true
		}
		back--
	}
	for _, l := range slices.Backward(x.postings) {
		from, to := x.bound(l, owner, l.from), x.bound(l, owner, l.to)
		if back < to-from {
			return int(x.number(l.numbers, to-1-back)), 0, true
		}
		back -= to - from
	}
	return 0, back, false
}
