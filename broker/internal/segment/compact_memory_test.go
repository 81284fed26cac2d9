package segment

import (
	"path/filepath"
	"runtime"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestACompactionHoldsLittleOfItsCopy(t *testing.T) {
	dir := t.TempDir()
	s, err := Create(filepath.Join(dir, Name(1)), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const events, eventBytes = 64, 256 << 10
	var records []Span
	for i := range events {
		s.Append(uint64(i+1), 0, &protocol.Event{Topic: "t", Offset: uint64(i + 1), Epoch: 1, Data: make([]byte, eventBytes)})
		records = append(records, s.Span(i))
		err = s.Flush()
		if err != nil {
			t.Fatal(err)
		}
	}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before, held := heap(), int64(0)
	next, err := s.Rewrite(dir, records, func(string) uint32 { return 0 }, func(r *Record, raw []byte) []byte {
		if r.Offset == events {
			held = heap() - before
		}
		return raw
	})
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if held > events*eventBytes/4 || next.Len() != events {
		t.Errorf("got %d records with %d bytes in memory, want %d with a small part of their bytes", next.Len(), held, events)
	}
}
