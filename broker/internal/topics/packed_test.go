package topics

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func packAll(tt *Table) {
	for slot, more := uint32(0), true; more; {
		slot, more = tt.Pack(slot, 7)
	}
}

func TestPackingKeepsEveryTopic(t *testing.T) {
	chance, tt, want := rand.New(rand.NewPCG(1, 2)), changingTable(), map[string]Topic{}
	tt.hash = func(name string) uint64 { return xxhash.Sum64String(name) % 500 }
	for step := range 6000 {
		name := fmt.Sprint(strings.Repeat("n", 251), 1000+chance.IntN(1000))
		var got Topic
		if topic := tt.Find(name); topic != nil {
			got = *topic
		}
		if got.chain = want[name].chain; !reflect.DeepEqual(got, want[name]) {
			t.Fatalf("step %d: got %+v, want %+v", step, got, want[name])
		}
		if got.Name != "" && chance.IntN(3) == 0 {
			tt.Remove(tt.Find(name))
			delete(want, name)
			continue
		}
		topic := tt.Add(name)
		topic.Epoch, topic.Last, topic.LastPosition, topic.RemovedUpTo = chance.Uint64(), chance.Uint64(), chance.Uint64(), chance.Uint64()
		topic.First, topic.RemovedAt, topic.UnusedSince = topic.Last+min(1, chance.Uint64N(9)), Removal(chance.Uint64()), 1+chance.Int32N(99)
		topic.Past = []*Past{nil, {Ended: true}, {Ended: true, Source: 3}, {Deleted: chance.Uint64()}}[chance.IntN(4)]
		tt.NoteLost(topic, topic.RemovedUpTo)
		want[name] = *topic
		packAll(tt)
	}
	if tt.Len() != len(want) || tt.chunks[0].packed == nil {
		t.Errorf("got %d topics, want %d, some of them packed", tt.Len(), len(want))
	}
}

func TestRemovedTopicsReturnTheirMemory(t *testing.T) {
	const n = 50_000
	tt, before := changingTable(), liveHeap()
	for i := range n {
		tt.Add(fmt.Sprint("job.", i))
	}
	for topic := range tt.All() {
		if topic.Slot%5000 != 0 {
			tt.Remove(topic)
		}
	}
	if left := liveHeap() - before; tt.Len() != 10 || left > 2*n {
		t.Errorf("%d topics of %d keep %d bytes, want 10 with at most %d", tt.Len(), n, left, 2*n)
	}
}

func TestTheNewestRecordNeedsNoSearch(t *testing.T) {
	tt := changingTable()
	topic := tt.Add("a")
	topic.Epoch, topic.Last = 5, 3
	for _, position := range []uint64{5, 100, 9000} {
		tt.NoteStored(topic, position)
	}
	for after, want := range map[uint64]uint64{0: 4, 99: 99, 100: 8999, 9000: 9000} {
		if got := topic.SkipQuiet(after); got != want {
			t.Errorf("after %d: got %d, want %d", after, got, want)
		}
	}
}
