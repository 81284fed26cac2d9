package segment

import (
	"fmt"
	"os"
	"testing"
)

func TestABitFlipInAMappedIndexChangesNoResult(t *testing.T) {
	s := sparseSegment(t)
	describe := func() string {
		var list []any
		for _, name := range []string{"a", "b"} {
			s.Each(&Topic{Name: name}, 0, func(i int) bool {
				hash, _, _ := s.KeyOf(i)
				list = append(list, s.Span(i).From, s.Position(i), s.Time(i), hash, s.After(uint64(i)), s.Count(&Topic{Name: name}, uint64(i), 900))
				return true
			})
		}
		return fmt.Sprint(list)
	}
	want, path := describe(), IndexPath(s.Path)
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write := func() {
		if err := os.WriteFile(path, intact, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for at, step := len(intact)-1, 1; at >= indexHead; at, step = at-step, step+3 {
		s.Index.Close()
		if write(); s.openIndex(nil) != nil {
			t.Fatal("the intact index does not open")
		}
		intact[at] ^= 1 << (at % 8)
		write()
		intact[at] ^= 1 << (at % 8)
		if same, reported := describe() == want, s.TakeFault(); !same || !reported {
			t.Fatalf("byte %d: same results %v, fault reported %v; want both", at, same, reported)
		}
	}
}

func TestAVerifiedIndexOpensUnreadAndStillDetectsDamage(t *testing.T) {
	s := sparseSegment(t)
	want, path := s.Time(20), IndexPath(s.Path)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[indexHead+20*8] ^= 1
	if err := writeFile(path, b); err != nil {
		t.Fatal(err)
	}
	shared, err := VerifiedOf([]*Segment{s}).Open(s.Path, s.Size, func(string) uint32 { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	defer shared.Close()
	if !shared.Sealed() {
		t.Fatal("opening the segment read its whole index")
	}
	if got := shared.Time(20); got != want || !shared.TakeFault() || shared.CheckIndex() == nil {
		t.Errorf("got the time %d, want %d, a fault and a failed checksum", got, want)
	}
}

func BenchmarkSealedSearch(b *testing.B) {
	s, topic := sparseSegment(b), &Topic{Name: "b"}
	for b.Loop() {
		s.Count(topic, 10, 800)
	}
}
