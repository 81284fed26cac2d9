package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/pushd/pushd/broker/internal/paging"
)

// An index file holds the index of a sealed segment, so that a start need not read the segment. Little-endian:
//
//	"pushdidx" | version u32 | flags u32 (1: records are missing in between) | first, final position u64 | segment bytes u64
//	| records u32 | topics u32 | checksum of the segment before any compaction u32 | CRC-32C of all but this field u32
//	| times i64… | file offsets u32… | owners u32… | postings u32… | positions u32… (flag 1) | per topic: id 16 bytes, hash u64
//
// A damaged file costs only the time to read the segment again.
const (
	indexMagic   = "pushdidx"
	indexVersion = 1
	indexHead    = 8 + 4 + 4 + 3*8 + 4*4
	indexCRC     = indexHead - 4
	flagSparse   = 1
)

var errIndex = errors.New("not the segment's index")

// indexInfo describes the segment of an index file.
type indexInfo struct {
	first, final uint64
	size         int64
	checksum     uint32 // as [Segment.Checksum]
}

// Seal writes the index file of a full segment and returns the new index, which the caller puts in the place of the old
// one. names holds the topics in the segment by slot, "" for a topic that was forgotten.
func (s *Segment) Seal(names map[uint32]string) (*Index, error) { return s.seal(keysOf(names)) }

func (s *Segment) seal(keys map[uint32]topicKey) (*Index, error) {
	path := IndexPath(s.Path)
	if err := writeFile(path, s.encode(indexInfo{first: s.First, final: s.Final, size: s.Size, checksum: s.Checksum}, keys)); err != nil {
		return nil, err
	}
	x, _, err := s.mapIndex(nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return x, nil
}

// CheckIndex reads the index file, and returns an error if it is missing or damaged.
func (s *Segment) CheckIndex() error {
	x, _, err := s.mapIndex(nil)
	if err == nil {
		x.Close()
	}
	return err
}

// IndexSize returns the size of a sealed segment's index file.
func (s *Segment) IndexSize() int64 {
	return int64(indexHead + len(s.times) + 3*len(s.offsets) + len(s.positions) + len(s.directory))
}

// mapIndex maps and verifies the index file.
func (s *Segment) mapIndex(verified Verified) (x *Index, info indexInfo, err error) {
	file, err := os.Open(IndexPath(s.Path))
	if err != nil {
		return nil, info, err
	}
	defer func() { _ = file.Close() }()
	m := &mapping{segment: s}
	if _, err := file.ReadAt(m.head[:], 0); err != nil {
		return nil, info, errIndex
	}
	if m.pages, err = paging.Map(file); err != nil {
		return nil, info, err
	}
	m.bytes = m.pages.Bytes()
	m.end = m.bytes[max(0, len(m.bytes)-8):]
	if x, info, err = parseIndex(m.head[:], m.bytes); err == nil {
		err = m.check(file, verified)
	}
	if err != nil {
		m.pages.Close()
		return nil, info, errIndex
	}
	x.file = m
	return x, info, nil
}

// encode writes the index as a file's bytes.
func (x *Index) encode(info indexInfo, keys map[uint32]topicKey) []byte {
	directory, places := makeDirectory(keys)
	owners := make([]byte, 0, len(x.owners))
	for i := range x.Len() {
		owners = binary.LittleEndian.AppendUint32(owners, places[u32(x.owners, i)])
	}
	b := append(make([]byte, 0, indexHead+len(x.times)+4*len(x.offsets)+len(x.positions)+len(directory)), indexMagic...)
	b = binary.LittleEndian.AppendUint32(b, indexVersion)
	flags := uint32(0)
	if x.positions != nil {
		flags = flagSparse
	}
	b = binary.LittleEndian.AppendUint32(b, flags)
	for _, v := range []uint64{info.first, info.final, uint64(info.size)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	for _, v := range []uint32{uint32(x.Len()), uint32(len(directory) / directoryEntry), info.checksum, 0} {
		b = binary.LittleEndian.AppendUint32(b, v)
	}
	for _, column := range [][]byte{x.times, x.offsets, owners, sortByOwner(owners, 0, x.Len()), x.positions, directory} {
		b = append(b, column...)
	}
	binary.LittleEndian.PutUint32(b[indexCRC:], indexChecksum(b))
	return b
}

// topicKey is a topic in the directory of an index file. It takes less memory than a name.
type topicKey struct {
	id   TopicID
	hash uint64
	slot uint32
}

func keyOf(slot uint32, name string) topicKey {
	k := topicKey{IDOf(name), xxhash.Sum64String(name), slot}
	if name == "" { // a forgotten topic: no one looks for it, but its id must be unique
		binary.LittleEndian.PutUint32(k.id[:], slot)
	}
	return k
}

func keysOf(names map[uint32]string) map[uint32]topicKey {
	keys := make(map[uint32]topicKey, len(names))
	for slot, name := range names {
		keys[slot] = keyOf(slot, name)
	}
	return keys
}

// makeDirectory lists topics by id, and returns the place of each slot in the list.
func makeDirectory(keys map[uint32]topicKey) (directory []byte, places map[uint32]uint32) {
	entries := slices.AppendSeq(make([]topicKey, 0, len(keys)), maps.Values(keys))
	slices.SortFunc(entries, func(a, b topicKey) int { return bytes.Compare(a.id[:], b.id[:]) })
	directory, places = make([]byte, 0, directoryEntry*len(entries)), make(map[uint32]uint32, len(entries))
	for i, e := range entries {
		places[e.slot] = uint32(i)
		directory = binary.LittleEndian.AppendUint64(append(directory, e.id[:]...), e.hash)
	}
	return directory, places
}

func indexChecksum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:indexCRC], castagnoli), castagnoli, b[indexHead:])
}

// parseIndex makes an index of a file's bytes, which it keeps but does not read; b is a copy of their header. It does
// not verify the checksum.
func parseIndex(b, file []byte) (*Index, indexInfo, error) {
	if len(b) < indexHead || string(b[:8]) != indexMagic || binary.LittleEndian.Uint32(b[8:]) != indexVersion {
		return nil, indexInfo{}, errIndex
	}
	info := indexInfo{
		first: binary.LittleEndian.Uint64(b[16:]), final: binary.LittleEndian.Uint64(b[24:]),
		size: int64(binary.LittleEndian.Uint64(b[32:])), checksum: binary.LittleEndian.Uint32(b[48:]),
	}
	n, topics := int(binary.LittleEndian.Uint32(b[40:])), int(binary.LittleEndian.Uint32(b[44:]))
	sparse := binary.LittleEndian.Uint32(b[12:])&flagSparse != 0
	size := indexHead + n*(8+4+4+4) + topics*directoryEntry
	if sparse {
		size += n * 4
	}
	if len(file) != size {
		return nil, indexInfo{}, errIndex
	}
	rest := file[indexHead:]
	cut := func(n int) (column []byte) {
		column, rest = rest[:n], rest[n:] // the capacity locates the column: see [mapping.verify]
		return column
	}
	x := &Index{times: cut(8 * n), offsets: cut(4 * n), owners: cut(4 * n), postings: []postings{{0, n, cut(4 * n)}}}
	if sparse {
		x.positions = cut(4 * n)
	}
	x.directory = cut(topics * directoryEntry)
	return x, info, nil
}
