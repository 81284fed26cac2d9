package segment

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// writeSegment returns a segment without an index file, whose records have payloads of the given sizes and a topic each.
func writeSegment(t *testing.T, sizes ...int) (s *Segment, topics []string) {
	t.Helper()
	s, err := Create(filepath.Join(t.TempDir(), Name(1)), 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	for i, size := range sizes {
		topics = append(topics, fmt.Sprint("topic.", i))
		s.Append(uint64(i+1), uint32(i), &protocol.Event{Topic: topics[i], Offset: 1, Epoch: 1, ID: "id", Data: make([]byte, size)})
	}
	err = s.Flush()
	if err != nil {
		t.Fatal(err)
	}
	return s, topics
}

func noSlot(string) uint32 { return NoSlot }

func TestOpeningASegmentTakesLittleMemory(t *testing.T) {
	written, _ := writeSegment(t, slices.Repeat([]int{50_000}, 400)...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s, err := Verified(nil).Open(written.Path, written.Size, noSlot)
	runtime.ReadMemStats(&after)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := after.TotalAlloc - before.TotalAlloc; got > 3*windowBytes {
		t.Errorf("a segment of %d bytes: got %d bytes allocated, want at most %d", s.Size, got, 3*windowBytes)
	}
}

func TestAScanFindsRecordsWhereverTheWindowEnds(t *testing.T) {
	for first := windowBytes - 120; first <= windowBytes; first += 3 {
		written, want := writeSegment(t, first, 0, 10, windowBytes+100, 1)
		var got []string
		s, err := Verified(nil).Open(written.Path, written.Size, func(topic string) uint32 {
			got = append(got, topic)
			return uint32(len(got) - 1)
		})
		if err != nil {
			t.Fatalf("a first payload of %d bytes: %v", first, err)
		}
		if !slices.Equal(got, want) || s.Checksum != written.Checksum || s.Span(4).From != written.Span(4).From {
			t.Errorf("a first payload of %d bytes: got the topics %q and checksum %x, want %q and %x", first, got, s.Checksum, want, written.Checksum)
		}
		s.Close()
	}
}

func TestAScanRefusesASegmentThatEndsWithinARecord(t *testing.T) {
	written, _ := writeSegment(t, 10)
	for size := range written.Size {
		_, err := (&Segment{File: written.File, Size: size}).Rescan(noSlot)
		if damaged := errors.Is(err, ErrDamaged); damaged != (size != headBytes) {
			t.Errorf("%d of %d bytes: got %v", size, written.Size, err)
		}
	}
	_, err := (&Segment{File: written.File, Size: written.Size + 1}).Rescan(noSlot)
	if !errors.Is(err, ErrDamaged) {
		t.Errorf("a short file: got %v, want ErrDamaged", err)
	}
}
