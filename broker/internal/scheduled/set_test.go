package scheduled

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func itemOf(key string, payload int) *Item {
	return NewItem(key, protocol.Event{Topic: "a", Data: make([]byte, payload)}, 5, 3)
}

func TestAFullSetTakesOnlyReplacementsThatCannotGrowItFurther(t *testing.T) {
	s := New()
	s.Put(itemOf("small", 10))
	s.Put(itemOf("large", 1000))
	size := s.Stats(0).Bytes
	for _, c := range []struct {
		key            string
		payload, limit int
		want           bool
	}{
		{"new", 1000, size + 1, true},
		{"new", 0, size, false},
		{"large", 2000, 1000, true}, // the others are below the limit
		{"small", 10, 1000, true},
		{"small", 11, 1000, false},
	} {
		if got := s.HasRoom(itemOf(c.key, c.payload), c.limit); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestAPastDueTimeIsLateOnlyFromWhenItWasStored(t *testing.T) {
	s := New()
	s.Put(NewItem("k", protocol.Event{Topic: "a"}, 1, 1000))
	if got := s.Stats(1007).Lateness; got != 7 {
		t.Errorf("got %v, want 7ns", got)
	}
}

const encodedSet = "\x02" + "\x02\x05\x03\x0d\x01k\x01a\x00\x00\x00\x00\x00\x00\x00\x01\x00" + "\x00"

func TestTheStoredFormatKeepsItsBytesAndSizes(t *testing.T) {
	s := New()
	s.Put(itemOf("k", 9))
	s.Put(itemOf("k", 1))
	var got strings.Builder
	if err := s.View().Write(&got, func(string) bool { return true }); err != nil || got.String() != encodedSet {
		t.Errorf("got %q, %v, want %q", got.String(), err, encodedSet)
	}
	if got := Read(wire.NewBinaryReader([]byte(encodedSet))).Stats(0).Bytes; got != 189 {
		t.Errorf("got %d bytes, want 189", got)
	}
}

func FuzzItems(f *testing.F) {
	f.Add([]byte(encodedSet[1:] + "\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		page, err := DecodePage(b)
		if err != nil {
			return
		}
		again, err := DecodePage(page.Encode())
		if err != nil || again.More != page.More || !slices.Equal(entriesOf(again.Items), entriesOf(page.Items)) {
			t.Errorf("got %v, %v, want %v", again, err, page)
		}
	})
}

// fullSet has events of 100 bytes with ids as long as generated ones, and random due times. The topic "large" has a share.
func fullSet(percent int) *Set {
	s, chance := New(), rand.New(rand.NewPCG(1, 1))
	for i := 0; s.bytes < MaxBytes; i++ {
		e := protocol.Event{Topic: fmt.Sprint("user.", i), ID: fmt.Sprintf("%036d", i), ContentType: "application/json", Data: make([]byte, 100)}
		if i%100 < percent {
			e.Topic = "large"
		}
		s.Put(NewItem(e.ID, e, chance.Int64(), 0))
	}
	return s
}

// BenchmarkRemoveTopic times the deletion of a topic with a share of a full set, and reports the set's memory.
func BenchmarkRemoveTopic(b *testing.B) {
	for _, percent := range []int{1, 19, 21, 50, 100} {
		b.Run(fmt.Sprint(percent, "%"), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				s := fullSet(percent)
				var memory runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&memory)
				b.ReportMetric(float64(memory.HeapAlloc)/(1<<20), "heap-MiB")
				b.ReportMetric(float64(s.Stats(0).Events), "events")
				b.StartTimer()
				s.RemoveTopic("large")
			}
		})
	}
}
