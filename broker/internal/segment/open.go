package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
)

// Open opens a segment. It reads only the header of an index file that v has.
func (v Verified) Open(path string, size int64, slotOf func(topic string) uint32) (*Segment, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	s := &Segment{Path: path, File: file, Size: size}
	err = s.load(v, slotOf)
	if err == nil {
		// The rest was written after the snapshot. The log has it.
		err = file.Truncate(size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
	}
	return s, nil
}

// Check returns the error that [Open] would, and changes nothing.
func Check(path string, size int64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	s := &Segment{Path: path, File: file, Size: size}
	err = s.load(nil, func(string) uint32 { return 0 })
	if err != nil {
		return errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
	}
	s.Close()
	return nil
}

// load reads the index, or else the segment.
func (s *Segment) load(v Verified, slotOf func(topic string) uint32) error {
	info, err := s.File.Stat()
	if err != nil || info.Size() < s.Size {
		return errors.Join(fmt.Errorf("it has less than %d bytes: %w", s.Size, ErrDamaged), err)
	}
	err = s.openIndex(v)
	if err != nil {
		return s.scan(slotOf)
	}
	return nil
}

// openIndex reads the index file.
func (s *Segment) openIndex(verified Verified) error {
	x, info, err := s.mapIndex(verified)
	if err != nil {
		return err
	}
	if info.size != s.Size { // the index is of an earlier or later state of the segment
		x.Close()
		return errIndex
	}
	s.First, s.Final, s.Checksum, s.Compared = info.first, info.final, info.checksum, true
	s.Index = x
	return nil
}

// Rescan reads the whole segment, and returns a new index of it.
func (s *Segment) Rescan(slotOf func(topic string) uint32) (*Index, error) {
	again := &Segment{Path: s.Path, File: s.File, Size: s.Size}
	err := again.scan(slotOf)
	return again.Index, err
}

// scan reads the segment and indexes it.
func (s *Segment) scan(slotOf func(string) uint32) error {
	in := window{file: s.File, size: s.Size}
	head, err := in.read(0, headBytes)
	if err != nil {
		return err
	}
	flags, err := s.readHead(head)
	if err != nil {
		return err
	}
	s.Index, s.Final = &Index{}, s.First-1
	s.Checksum = crc32.Checksum(head, castagnoli)
	for at := int64(headBytes); at < s.Size; {
		raw, r, err := in.record(at)
		if err != nil {
			return fmt.Errorf("at %d: %w", at, err)
		}
		if r.Position <= s.Final || flags&flagsCompacted == 0 && r.Position != s.Final+1 {
			return fmt.Errorf("at %d: position %d follows %d: %w", at, r.Position, s.Final, ErrDamaged)
		}
		if s.Final = r.Position; flags&flagsCompacted != 0 {
			s.positions = binary.LittleEndian.AppendUint32(s.positions, uint32(r.Position-s.First))
		}
		s.add(slotOf(strings.Clone(r.Topic)), uint32(at), r.Time)
		s.Checksum = crc32.Update(s.Checksum, castagnoli, raw[:RecordHead])
		at += int64(len(raw))
	}
	if flags&flagsCompacted != 0 {
		s.Checksum = 0
	}
	return nil
}

func (s *Segment) readHead(b []byte) (flags byte, err error) {
	if len(b) < headBytes || string(b[:8]) != magic {
		return 0, fmt.Errorf("no segment: %w", ErrDamaged)
	}
	if crc32.Checksum(b[:headBytes-4], castagnoli) != binary.LittleEndian.Uint32(b[headBytes-4:]) {
		return 0, fmt.Errorf("its head: %w", ErrDamaged)
	}
	if b[8] != version {
		return 0, fmt.Errorf("it has format %d, this pushd reads format %d; start it with the version that wrote it", b[8], version)
	}
	s.First = binary.LittleEndian.Uint64(b[10:])
	return b[9], nil
}
