package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"sync/atomic"

	"github.com/pushd/pushd/broker/internal/paging"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/durable"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	Suffix      = ".seg" // of a segment's file name
	IndexSuffix = ".idx" // of its index file's

	fullBytes      = 64 << 20 // a segment of this size takes no more records
	magic          = "pushdseg"
	version        = 2
	headBytes      = 8 + 1 + 1 + 8 + 4 // magic, version, flags, first position, CRC-32C of these
	flagsCompacted = 1                 // records are missing in between
)

// Segment is one file of a partition's events.
type Segment struct {
	*Index
	Path  string
	File  *os.File
	First uint64 // position of the first record; compaction does not change it, though the record may be gone
	Final uint64 // position of the last record, in the same way; First-1 if there is none
	Size  int64  // bytes, including those that are not written yet

	// Checksum is the CRC-32C of the heads of segment and records before any compaction; 0: not known.
	Checksum uint32
	Compared bool // the checksum was compared with the leader's

	// The retained records. A segment without any is removed.
	Live      int // records
	LiveBytes int64

	Damaged atomic.Bool // compaction found a damaged record, which has not been repaired yet
	synced  atomic.Bool // full, and on disk for good
	ended   atomic.Bool // see End

	// Unwritten are the last bytes of the segment, which are not in the file yet. They belong to the goroutine that
	// appends.
	Unwritten []byte
}

// Name returns the file name of the segment that begins at a position.
func Name(first uint64) string { return fmt.Sprintf("%020d", first) + Suffix }

// IndexPath returns the path of a segment's index file.
func IndexPath(segment string) string { return strings.TrimSuffix(segment, Suffix) + IndexSuffix }

// Create begins an empty segment.
func Create(path string, first uint64) (*Segment, error) {
	if err := os.Remove(path); err != nil && !os.IsNotExist(err) { // another partition may share the file
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(IndexPath(path)); err != nil && !os.IsNotExist(err) {
		return nil, errors.Join(err, file.Close())
	}
	s := &Segment{Path: path, File: file, First: first, Final: first - 1, Index: &Index{}}
	s.Unwritten = appendHead(nil, 0, first)
	s.Size, s.Checksum = headBytes, crc32.Checksum(s.Unwritten, castagnoli)
	return s, nil
}

func appendHead(dst []byte, flags byte, first uint64) []byte {
	at := len(dst)
	dst = append(append(dst, magic...), version, flags)
	dst = binary.LittleEndian.AppendUint64(dst, first)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[at:], castagnoli))
}

// RepairHead rewrites the header of a segment that was never compacted, if it is damaged. It returns the file's size.
func (s *Segment) RepairHead() (written int64, err error) {
	got, want := make([]byte, headBytes), appendHead(nil, 0, s.First)
	if _, err = s.File.ReadAt(got, 0); err == nil && !bytes.Equal(got, want) {
		_, err = s.File.WriteAt(want, 0)
	}
	info, failed := s.File.Stat()
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// RepairSealedHead rewrites the header of a sealed segment if it is damaged, and reports whether it was. compacted is
// what [Index.Sparse] returns.
func (s *Segment) RepairSealedHead(compacted bool) (damaged bool, err error) {
	got := make([]byte, headBytes)
	if _, err = s.File.ReadAt(got, 0); err == nil {
		_, err = new(Segment).readHead(got)
	}
	if err == nil || errors.Is(err, os.ErrClosed) {
		return false, nil
	}
	if _, err = s.File.WriteAt(appendHead(nil, flagsCompacted*wire.Bit(compacted), s.First), 0); err != nil {
		return true, fmt.Errorf("repair %s: %w", s.Path, err)
	}
	return true, durable.Sync(s.File)
}

// Full reports whether the segment takes no more records.
func (s *Segment) Full() bool { return s.Sealed() || s.Sparse() || s.Size >= fullBytes || s.Ended() }

// End makes a segment with records count as full, so that it can be compacted. Other replicas may end theirs elsewhere,
// so a segment that ends early has no checksum to compare. End must not overlap with Append.
func (s *Segment) End() {
	if s.Len() == 0 {
		return
	}
	if !s.Full() {
		s.Checksum = 0
	}
	s.ended.Store(true)
}

// Ended reports whether End has taken effect.
func (s *Segment) Ended() bool { return s.ended.Load() }

// Wasteful reports whether less than 1/part of a sealed segment's bytes is retained, but not nothing.
func (s *Segment) Wasteful(part int64) bool {
	return s.Sealed() && s.Live > 0 && s.LiveBytes*part <= s.Size-headBytes
}

// Append adds a record of the topic in a slot, and returns its size. [Segment.Flush] writes it.
func (s *Segment) Append(position uint64, slot uint32, e *protocol.Event) (size int64) {
	before := len(s.Unwritten)
	s.Unwritten = AppendRecord(s.Unwritten, position, e)
	s.add(slot, uint32(s.Size), e.Time)
	record := s.Unwritten[before:]
	if !s.Ended() {
		s.Checksum = crc32.Update(s.Checksum, castagnoli, record[:RecordHead])
	}
	s.Size += int64(len(record))
	s.Final = position
	if e.Offset != 0 {
		s.Live++
		s.LiveBytes += int64(len(record))
	}
	return int64(len(record))
}

// Release notes that a record is no longer retained.
func (s *Segment) Release(record Span) {
	s.Live--
	s.LiveBytes -= record.Size()
}

// Flush writes what Append collected. A full segment then frees its buffer.
func (s *Segment) Flush() error {
	if len(s.Unwritten) > 0 {
		from := s.Size - int64(len(s.Unwritten))
		_, err := s.File.WriteAt(s.Unwritten, from)
		if err != nil {
			return fmt.Errorf("append to %s: %w", s.Path, err)
		}
		startWriteback(s.File, from, s.Size)
		s.Unwritten = s.Unwritten[:0]
	}
	if s.Unwritten != nil && s.Full() {
		s.Unwritten = nil
	}
	return nil
}

// Sync makes the file durable: a full one once, a growing one each time. A file that is gone was removed by retention.
func (s *Segment) Sync(full bool) error {
	if s.synced.Load() {
		return nil
	}
	err := syncFile(s.Path) // by name: compaction may have closed the file
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		s.synced.Store(full)
	}
	return err
}

// Close closes the file and the index.
func (s *Segment) Close() {
	_ = s.File.Close()
	s.Index.Close()
}

// Position returns the position of record i.
func (s *Segment) Position(i int) uint64 { return s.First + s.relative(i) }

// After returns the number of the first record after a position.
func (s *Segment) After(position uint64) int {
	if position < s.First {
		return 0
	}
	return s.locate(position - s.First + 1)
}

// Find returns the number of the record at a position, if it is there.
func (s *Segment) Find(position uint64) (i int, ok bool) {
	if position < s.First || position > s.Final {
		return 0, false
	}
	i = s.locate(position - s.First)
	return i, i < s.Len() && s.Position(i) == position
}

// Count returns how many records of a topic lie after one position, up to another.
//
//go:noinline
func (s *Segment) Count(t *Topic, after, upTo uint64) int {
	return guarded(s.Index, func(x *Index) int {
		owner, ok := x.ownerOf(t)
		if !ok || upTo < s.First {
			return 0
		}
		return x.count(owner, s.After(after), s.After(upTo))
	})
}

// Each visits a topic's records after a position, until visit returns false.
//
//go:noinline
func (s *Segment) Each(t *Topic, after uint64, visit func(i int) bool) (more bool) {
	if s.file == nil {
		owner, ok := s.ownerOf(t)
		return !ok || s.visit(owner, s.After(after), visit)
	}
	next, scope := 0, paging.CurrentScope() // next is where to resume if the index file fails, or a page is missing
	return guarded(s.Index, func(x *Index) bool {
		owner, ok := x.ownerOf(t)
		return !ok || x.visit(owner, max(next, s.After(after)), func(i int) bool {
			next = i + 1
			return scope.Call(visit, i)
		})
	})
}

// FromEnd returns the record of a topic that has exactly back later records of the same topic. If the segment has too
// few, ok is false, and left is how many to skip in earlier segments.
//
//go:noinline
func (s *Segment) FromEnd(t *Topic, back int) (i, left int, ok bool) {
	left = back
	ok = guarded(s.Index, func(x *Index) bool {
		owner, found := x.ownerOf(t)
		if found {
			i, left, found = x.fromEnd(owner, back)
		}
		return found
	})
	return i, left, ok
}
