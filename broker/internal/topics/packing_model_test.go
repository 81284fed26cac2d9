package topics

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// change runs f as the holder of the write lock would.
func change(tt *Table, f func()) {
	tt.BeginChange()
	f()
	tt.EndChange(func() time.Time { return time.Unix(7*60, 0) })
}

// edit is one random change, which is applied to several tables.
type edit struct {
	name      string
	kind, via int
	position  uint64
	stamp     Removal
}

// topic gets the edit's topic in one of the ways that a table offers, and calls f with it unless there is none.
func (e edit) topic(tt *Table, f func(*Topic)) {
	slot := tt.SlotOf(e.name)
	ifNamed := func(t *Topic) bool {
		if t != nil && t.Name == e.name {
			f(t)
		}
		return false
	}
	switch e.via {
	case 0:
		ifNamed(tt.Find(e.name))
	case 1:
		ifNamed(tt.Find(e.name))
	case 2:
		tt.Ascend(e.name, ifNamed)
	case 3:
		tt.Walk(e.name, ifNamed)
	case 4:
		tt.InSlots(slot, slot+1)(ifNamed)
	default:
		tt.EachRetaining(e.name, "", 1, func(t *Topic) { ifNamed(t) })
	}
}

func (e edit) apply(tt *Table) {
	if e.kind < 8 {
		storeEvent(tt, e.name, e.position)
		return
	}
	e.topic(tt, func(t *Topic) {
		switch {
		case e.kind == 8:
			tt.Remove(t)
		case e.kind == 9: // the table is not told of this change, nor of the next two
			t.EnsurePast().Ended = !t.Ended()
		case e.kind == 10:
			t.EnsurePast().Restore = e.position % 3
		case e.kind == 11:
			tt.Find(t.Name).Bytes++ // through a second lookup
		case e.kind == 12:
			t.EnsurePast().Epochs = t.EndedEpochs(e.position, protocol.GapDeleted)
			tt.NoteLost(t, t.LastPosition)
		case e.kind < 18 && t.Events() > 0:
			t.First, t.RemovedUpTo, t.RemovedAt = t.First+1, t.LastPosition-t.Events()+1, e.stamp
			tt.NoteLost(t, t.RemovedUpTo)
		}
	})
}

func storeEvent(tt *Table, name string, position uint64) {
	t := tt.Add(name)
	if t.Epoch == 0 {
		t.Epoch = position
	}
	t.Last, t.Bytes, t.UnusedSince = t.Last+1, t.Bytes+100, 0
	tt.NoteStored(t, position)
}

// observe returns what a reader can learn from a table.
func observe(tt *Table, s Search) map[string][]string {
	seen := map[string][]string{}
	noting := func(what string) func(*Topic) {
		return func(t *Topic) {
			seen[what] = append(seen[what], fmt.Sprint(t.Slot, t.SkipQuiet(s.After), string(t.AppendTo(nil))))
		}
	}
	all := func(what string) func(*Topic) bool {
		return func(t *Topic) bool {
			noting(what)(t)
			return true
		}
	}
	tt.View().All()(all("View"))
	tt.ViewFunc(func(name string) bool { return name < "b" }).All()(all("ViewFunc"))
	tt.Walk("b.2", all("Walk"))
	tt.InSlots(100, 600)(all("InSlots"))
	tt.EachRetaining("a.", "", math.MaxInt, noting("EachRetaining"))
	tt.EachWithGap(&s, new(uint64(math.MaxUint64)), noting("EachWithGap"))
	for slot, more := uint32(0), true; more; {
		slot, more = tt.EachRecent(Recent{"c.", s.After}, slot, noting("EachRecent"))
	}
	pattern, _ := protocol.ParseSelector("*.1.*")
	tt.Changed(&s, pattern, new(math.MaxInt), all("Changed"))
	for _, t := range copyOf(tt) {
		if t.Name != "" {
			noting("Find")(tt.Find(t.Name))
		}
	}
	return seen
}

func TestATableThatPacksEqualsOneThatDoesNot(t *testing.T) {
	chance, end := rand.New(rand.NewPCG(3, 4)), uint64(0)
	tables := []*Table{NewTable(PackNever), NewTable(PackIdle), NewTable(PackAlways)}
	for _, tt := range tables {
		tt.hash = func(name string) uint64 { return xxhash.Sum64String(name) % 2000 }
	}
	for step := range 12_000 {
		edits := make([]edit, 1+chance.IntN(3))
		for i := range edits {
			end += 1 + chance.Uint64N(busyPositions/100)
			edits[i] = edit{
				name: fmt.Sprint("abc"[chance.IntN(3):][:1], ".", chance.IntN(4), ".", chance.IntN(70)), kind: chance.IntN(20), via: chance.IntN(6),
				position: end, stamp: []Removal{RemovalBy(end), Removal(1<<60 + end), Unordered}[chance.IntN(3)],
			}
		}
		for _, tt := range tables {
			change(tt, func() {
				for _, e := range edits {
					e.apply(tt)
				}
			})
		}
		if step%500 == 499 {
			wantEqualTables(t, tables, Search{After: end - chance.Uint64N(min(end, 10*busyPositions))})
		}
	}
	if never, idle, always := loadedTopicsOf(tables[0]), loadedTopicsOf(tables[1]), loadedTopicsOf(tables[2]); never != tables[0].Len() || idle > never/2 || always != 0 {
		t.Errorf("of %d topics, got %d, %d and %d loaded, want all, a few and none", tables[0].Len(), never, idle, always)
	}
}

func wantEqualTables(t *testing.T, tables []*Table, s Search) {
	t.Helper()
	want := observe(tables[0], s)
	for _, tt := range tables[1:] {
		loaded := loadedTopicsOf(tt)
		got := observe(tt, s)
		for what := range want {
			if !reflect.DeepEqual(got[what], want[what]) {
				t.Fatalf("packing %d, %s: got %d topics, want %d equal ones", tt.packing, what, len(got[what]), len(want[what]))
			}
		}
		change(tt, func() { got = observe(tt, s) })
		if !reflect.DeepEqual(got, want) || loadedTopicsOf(tt) > loaded {
			t.Fatalf("packing %d: a writer sees other topics than a reader, or looking has raised the loaded ones from %d to %d", tt.packing, loaded, loadedTopicsOf(tt))
		}
	}
}

func loadedTopicsOf(tt *Table) (n int) {
	for slot := range tt.Used {
		if tt.Loaded(slot) != nil {
			n++
		}
	}
	return n
}

func encode(v *View) (b []byte) {
	for t := range v.All() {
		b = t.AppendTo(b)
	}
	return b
}

func TestAViewDoesNotChangeWithItsTable(t *testing.T) {
	tt := NewTable(PackIdle)
	round := func(n uint64) {
		for i := range uint64(4 * packSlack) {
			change(tt, func() {
				name := fmt.Sprint("t.", i)
				storeEvent(tt, name, (n*100+i+1)*busyPositions/8)
				tt.Find(name).EnsurePast().Restore = n + 1
			})
		}
	}
	round(0)
	view := tt.View()
	want := encode(view)
	round(1)
	if got := encode(view); string(got) != string(want) || string(encode(tt.View())) == string(want) {
		t.Errorf("got %q, want %q, which the table no longer has", got, want)
	}
}

func TestReadingAllTopicsEqualsReadingEach(t *testing.T) {
	const n = 3*ChunkSlots + 10
	source := fill(NewTable(PackIdle), n)
	change(source, func() { storeEvent(source, strings.Repeat("n", protocol.MaxTopicBytes), n+1) })
	state := encode(source.View())
	each, all, visited := changingTable(), NewTable(PackIdle), 0
	for r := wire.NewBinaryReader(state); len(r.Rest()) > 0; {
		each.Read(r)
	}
	all.ReadAll(wire.NewBinaryReader(state), n+1, 7, func(*Topic) { visited++ })
	wantEqualTables(t, []*Table{each, all}, Search{})
	if loaded := loadedTopicsOf(all); visited != n+1 || loaded >= ChunkSlots {
		t.Errorf("got %d topics, %d of them loaded, want %d, and only those of the last chunk", visited, loaded, n+1)
	}
}

// copyOf returns copies of all topics in the order of their slots. For a free slot it has a topic without a name.
func copyOf(tt *Table) []Topic {
	list := make([]Topic, tt.Used)
	for t := range tt.View().All() {
		list[t.Slot] = t.clone()
	}
	return list
}
