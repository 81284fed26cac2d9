package peers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
)

// setupMark separates a contestant's name into that of its column, and its setup.
const setupMark = "; "

// setups has the rounds of each way in which a server was run under one load.
type setups map[string][]float64

// best returns the rounds with the best median.
func (s setups) best(more bool) []float64 {
	ranked := slices.SortedFunc(maps.Values(s), func(a, b []float64) int { return cmp.Compare(median(a), median(b)) })
	if more {
		return ranked[len(ranked)-1]
	}
	return ranked[0]
}

// printSetups prints the rounds of the servers that had several setups. The page gets only the best.
func (t *table) printSetups() {
	for _, load := range t.loads {
		for _, server := range t.servers {
			all := t.setups[cell{load, server}]
			if len(all) < 2 {
				continue
			}
			for _, setup := range slices.Sorted(maps.Keys(all)) {
				fmt.Printf("%s: %s%s%s: %s\n", load, server, setupMark, setup, figures(all[setup]))
			}
		}
	}
}

func TestAServersBestSetupIsPublished(t *testing.T) {
	for more, want := range map[bool]float64{true: 30, false: 20} {
		results := newTable("publish", "any")
		results.more = more
		for _, round := range [][2]float64{{20, 30}, {90, 1}, {19, 31}} {
			results.add("load", pushdName, 10)
			results.add("load", jetStreamSetup{streams: 1}.name(), round[0])
			results.add("load", jetStreamSetup{streams: 3}.name(), round[1])
		}
		if got := results.median("load", jetStreamDefault); got != want || len(results.servers) != 2 {
			t.Errorf("more is better: %v: got %v in the columns %q, want %v in one of two", more, got, results.servers, want)
		}
	}
}
