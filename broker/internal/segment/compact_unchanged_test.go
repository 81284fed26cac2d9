package segment

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// compactedSegment returns a compacted segment with three records, and those.
func compactedSegment(t *testing.T, dir string) (*Segment, []Span) {
	t.Helper()
	s, err := Create(filepath.Join(dir, Name(1)), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range uint64(3) {
		s.Append(i+1, 0, &protocol.Event{Topic: "t", Offset: i + 1, Epoch: 1, Data: []byte("x")})
	}
	err = s.Flush()
	if err != nil {
		t.Fatal(err)
	}
	next, err := s.Compact(dir, []Span{s.Span(0), s.Span(1), s.Span(2)}, func(string) uint32 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(next.Close)
	return next, []Span{next.Span(0), next.Span(1), next.Span(2)}
}

func TestARewriteThatChangesNothingWritesNothing(t *testing.T) {
	dir := t.TempDir()
	s, records := compactedSegment(t, dir)
	next, err := s.Rewrite(dir, records, func(string) uint32 { return 0 }, func(_ *Record, raw []byte) []byte {
		copies, _ := filepath.Glob(filepath.Join(dir, "*.tmp"))
		if len(copies) > 0 {
			t.Errorf("got the files %q, want no copy", copies)
		}
		return bytes.Clone(raw)
	})
	if next != nil || err != nil {
		t.Errorf("got a segment (%t) and the error %v, want neither", next != nil, err)
	}
}

func TestARewriteCopiesACompactedSegmentThatChanges(t *testing.T) {
	dir := t.TempDir()
	s, records := compactedSegment(t, dir)
	first, _, err := records[0].Raw()
	if err != nil {
		t.Fatal(err)
	}
	first = bytes.Clone(first)
	for _, c := range []struct {
		name    string
		records []Span
		edited  uint64 // the offset of a record that is replaced
	}{
		{"without its last record", records[:2], 0},
		{"with another last record", records, 3},
	} {
		next, err := s.Rewrite(dir, c.records, func(string) uint32 { return 0 }, func(r *Record, raw []byte) []byte {
			if r.Offset == c.edited {
				return first
			}
			return raw
		})
		if next == nil || err != nil {
			t.Fatalf("%s: got no segment, or the error %v", c.name, err)
		}
		if next.Len() != len(c.records) || next.Path == s.Path {
			t.Errorf("%s: got %d records in %s, want %d in a new file", c.name, next.Len(), next.Path, len(c.records))
		}
		next.Close()
	}
}
