package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

func TestRecordsAtReturnsWhatASubscriberReads(t *testing.T) {
	f, random := newFixture(t, protocol.Policy{Pattern: "t0", MaxEvents: 5}), rand.New(rand.NewPCG(1, 2))
	for i := range 300 {
		f.p.Apply(0, entryOf(fmt.Sprint("t", i%3), f.now.UnixNano(), make([]byte, []int{1, 100, maxRunSkip, maxRunBytes / 8}[random.IntN(4)])))
		if i == 100 || i == 250 {
			f.cutSegment()
		}
	}
	f.pass(0)
	all, err := f.p.Read(queryOf(t, []string{"*"}, 0, 1000))
	if f.check(err); len(all.Records) != 205 {
		t.Fatalf("got %d retained events, want 205", len(all.Records))
	}
	want := map[uint64]*segment.Record{}
	for _, r := range all.Records {
		want[r.Position] = r
	}
	for range 30 {
		var positions []uint64
		for _, i := range random.Perm(310)[:1+random.IntN(200)] {
			positions = append(positions, uint64(i+1))
		}
		got, err := f.p.RecordsAt(positions)
		if f.check(err); len(got) != len(positions) {
			t.Fatalf("got %d records, want %d", len(got), len(positions))
		}
		for i, r := range got {
			if w := want[positions[i]]; (r == nil) != (w == nil) || r != nil && !reflect.DeepEqual(r.Event, w.Event) {
				t.Fatalf("position %d: got another event than a subscriber; missing: %v", positions[i], r == nil)
			}
		}
	}
}

func TestRecordsAtEndsAtTheSizeOfARead(t *testing.T) {
	f := newFixture(t)
	for range 3 {
		f.p.Apply(0, entryOf("a", f.now.UnixNano(), make([]byte, MaxReadBytes/2)))
	}
	f.cutSegment()
	if got, err := f.p.RecordsAt([]uint64{3, 1, 2}); err != nil || len(got) != 2 || got[0].Offset != 3 || got[1].Offset != 1 {
		t.Errorf("got %d records and %v, want the offsets 3 and 1", len(got), err)
	}
}

func TestRecordsAtReportsDamageAmongNeighbours(t *testing.T) {
	f := newFixture(t)
	f.store(3, 1, "t%d")
	f.cutSegment()
	w, _ := f.p.spanOf(2)
	flip(t, w.Segment.Path, 8*(w.To-1))
	_, err := f.p.RecordsAt([]uint64{1, 2, 3})
	if damaged, ok := errors.AsType[*damagedError](err); !ok || damaged.position != 2 {
		t.Errorf("got %v, want the damage at position 2", err)
	}
}
