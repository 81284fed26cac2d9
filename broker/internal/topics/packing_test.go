package topics

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/cespare/xxhash/v2"
)

const nameBytes = 38 // of a [userTopic]

// userTopic returns names in a random order.
func userTopic(i int) string {
	return fmt.Sprintf("users.%016x%016x", xxhash.Sum64String(fmt.Sprint(i)), i)
}

// fill stores an event in each of n topics, a hundred under each lock.
func fill(tt *Table, n int) *Table {
	for i := 0; i < n; {
		change(tt, func() {
			for end := min(n, i+100); i < end; i++ {
				storeEvent(tt, userTopic(i), tt.end+1)
			}
		})
	}
	return tt
}

// rest does the background work of some minutes without events.
func rest(tt *Table) {
	for range quietTicks + 1 {
		minute := tt.minute + 1
		for slot, more := uint32(0), true; more; {
			change(tt, func() { slot, more = tt.Pack(slot, minute) })
		}
	}
}

func expireAll(tt *Table, afterStep func()) {
	for from, more := "", true; more; more = from != "" {
		change(tt, func() {
			from = tt.EachRetaining("", from, ChunkSlots, func(t *Topic) {
				t.First, t.Bytes, t.RemovedUpTo, t.RemovedAt = t.Last+1, 0, t.LastPosition, 1<<60+Removal(t.Slot)<<20
				tt.NoteLost(t, t.RemovedUpTo)
			})
		})
		afterStep()
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // what pools hold lasts for one
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestBytesFollowsTheHeapAndAnIdleTopicTakesItsNameAnd60(t *testing.T) {
	const n = 70_000
	before := liveHeap()
	tt := NewTable(PackIdle)
	check := func(state string, most int64) {
		t.Helper()
		heap := liveHeap() - before
		t.Logf("%s: %d bytes per topic, estimated as %d", state, heap/n, tt.Bytes()/n)
		if got := tt.Bytes(); got < heap*9/10-n || got > heap*11/10+n || heap > most*n {
			t.Errorf("%s: got a heap of %d and an estimate of %d, want them within a tenth and at most %d", state, heap, got, most*n)
		}
	}
	fill(tt, n)
	check("partly busy", 200)
	rest(tt)
	check("idle", nameBytes+60)
	expireAll(tt, func() {})
	rest(tt)
	check("expired", nameBytes+60)
	change(tt, func() { tt.RemoveFunc(func(name string) bool { return name[len(name)-1] != '0' }) })
	rest(tt)
	check("mostly removed", 25)
	change(tt, func() { tt.RemoveFunc(func(string) bool { return true }) })
	if check("empty", 1); tt.bytes.Load() != 0 {
		t.Errorf("got %d bytes of chunks in an empty table, want 0", tt.bytes.Load())
	}
}

func TestAReplayAndAPassPackAsTheyGo(t *testing.T) {
	const n = 4 * busyPositions
	tt := fill(NewTable(PackIdle), n)
	if got, most := loadedTopicsOf(tt), busyPositions+4*ChunkSlots; got < busyPositions || got > most {
		t.Errorf("after a replay: got %d loaded topics, want %d to %d", got, busyPositions, most)
	}
	rest(tt)
	if got := loadedTopicsOf(tt); got != 0 {
		t.Errorf("after some minutes: got %d loaded topics, want none", got)
	}
	peak := 0
	expireAll(tt, func() { peak = max(peak, loadedTopicsOf(tt)) })
	if peak > n/8 {
		t.Errorf("during a pass: got %d loaded topics, want at most %d", peak, n/8)
	}
}

func TestBusyTopicsStayLoadedAndCauseNoPacking(t *testing.T) {
	const busy = 2 * packSlack
	tt := fill(NewTable(PackIdle), ChunkSlots)
	rest(tt)
	packed := tt.chunks[0].packed
	for i := range 3 * busyPositions {
		change(tt, func() {
			storeEvent(tt, userTopic(i%busy), tt.end+1)
			if i%100 == 99 {
				tt.Pack(0, int32(i/1000))
			}
		})
	}
	if got := loadedTopicsOf(tt); got != busy || tt.chunks[0].packed != packed {
		t.Errorf("got %d loaded topics, want %d in a chunk that was not packed again", got, busy)
	}
}

func TestWalkingPackedTopicsAllocatesNothingForEach(t *testing.T) {
	tt := fill(NewTable(PackIdle), 4*ChunkSlots)
	rest(tt)
	walk := func() { tt.Walk("", func(*Topic) bool { return true }) }
	for name, f := range map[string]func(){"a reader": walk, "a writer": func() { change(tt, walk) }} {
		if got := testing.AllocsPerRun(2, f); got > 4 {
			t.Errorf("%s: got %v allocations for %d topics, want at most 4", name, got, tt.Len())
		}
	}
}

func BenchmarkWalkInTheOrderOfNames(b *testing.B) {
	tt := fill(NewTable(PackIdle), 1_000_000)
	rest(tt)
	for b.Loop() {
		tt.Walk("", func(t *Topic) bool { return t.Name[0] == 'u' })
	}
}
