package topics

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func TestDividingATableKeepsLookupsAndOrder(t *testing.T) {
	tt, want, got := changingTable(), map[bool][]string{}, map[bool][]string{}
	tt.hash = func(name string) uint64 { return xxhash.Sum64String(name) % 1000 }
	moves := func(name string) bool { return name < "t.2" || name[len(name)-1]%2 == 0 } // empties whole blocks too
	for i := range 3000 {
		name := tt.Add(fmt.Sprint("t.", i)).Name
		want[moves(name)] = append(want[moves(name)], name)
	}
	for slot := range tt.slotsFrom("") {
		if name := tt.name(slot); moves(name) {
			got[true] = append(got[true], name)
		}
	}
	tt.RemoveFunc(moves)
	for slot := range tt.slotsFrom("") {
		got[false] = append(got[false], tt.name(slot))
	}
	for moved, names := range want {
		misplaced := slices.ContainsFunc(names, func(name string) bool { return (tt.Find(name) == nil) != moved })
		if slices.Sort(names); misplaced || !slices.Equal(got[moved], names) || tt.Len() != len(want[false]) {
			t.Errorf("moved %v: got %d names, want %d in order; wrong lookups: %v", moved, len(got[moved]), len(names), misplaced)
		}
	}
}
