package segment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// sparseSegment returns a compacted segment with records of the topics a and b.
func sparseSegment(t testing.TB) *Segment {
	dir := t.TempDir()
	s, err := Create(filepath.Join(dir, Name(1)), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var kept []Span
	for i := range 900 {
		s.Append(uint64(i+1), uint32(i%3), &protocol.Event{Topic: "abc"[i%3:][:1], Offset: uint64(i/3 + 1), Time: int64(i)})
		if i%3 != 2 {
			kept = append(kept, s.Span(i))
		}
	}
	flushed := s.Flush()
	next, err := s.Compact(dir, kept, func(topic string) uint32 { return uint32(topic[0]) })
	if err := errors.Join(flushed, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(next.Close)
	return next
}

func TestATruncatedIndexFileChangesNoResult(t *testing.T) {
	b := &Topic{Name: "b"}
	for name, read := range map[string]func(*Segment) any{
		"Time":     func(s *Segment) any { return s.Time(500) },
		"Position": func(s *Segment) any { return s.Position(500) },
		"After":    func(s *Segment) any { return s.After(700) },
		"Span":     func(s *Segment) any { return s.Span(500) },
		"KeyOf":    func(s *Segment) any { return fmt.Sprint(s.KeyOf(501)) },
		"Count":    func(s *Segment) any { return s.Count(b, 10, 800) },
		"FromEnd":  func(s *Segment) any { return fmt.Sprint(s.FromEnd(b, 7)) },
	} {
		for _, percent := range []int64{0, 50, 99} {
			s := sparseSegment(t)
			want := read(s)
			if err := os.Truncate(IndexPath(s.Path), s.IndexSize()*percent/100); err != nil {
				t.Fatal(err)
			}
			if got := read(s); got != want || !s.TakeFault() {
				t.Errorf("%s with %d%% of the file: got %v, want %v and a reported fault", name, percent, got, want)
			}
		}
	}
}

func TestEachResumesWhereTheIndexFileFailed(t *testing.T) {
	s, want := sparseSegment(t), 1
	s.Each(&Topic{Name: "b"}, 0, func(i int) bool {
		if i != want {
			t.Fatalf("got record %d, want %d", i, want)
		}
		want += 2
		return i != 101 || os.Truncate(IndexPath(s.Path), 0) == nil
	})
	if want != s.Len()+1 {
		t.Errorf("stopped before record %d of %d", want, s.Len())
	}
}

// BenchmarkIndexAccess compares a guarded read of a mapped index with a read of one in memory.
func BenchmarkIndexAccess(b *testing.B) {
	mapped := sparseSegment(b).Index
	for name, x := range map[string]*Index{"mapped": mapped, "memory": {owners: mapped.owners}} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				x.Owner(500)
			}
		})
	}
}
