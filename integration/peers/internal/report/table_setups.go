package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// setups has the rounds of each way in which a server was run under one load.
type setups map[string][]float64

// best returns the rounds with the best median.
func (s setups) best(more bool) []float64 {
	ranked := slices.SortedFunc(maps.Values(s), func(a, b []float64) int { return cmp.Compare(rig.Median(a), rig.Median(b)) })
	if more {
		return ranked[len(ranked)-1]
	}
	return ranked[0]
}

// printSetups prints the rounds of the servers that had several setups. The page gets only the best.
func (t *Table) printSetups() {
	for _, load := range t.Loads {
		for _, server := range t.servers {
			all := t.setups[cell{load, server}]
			if len(all) < 2 {
				continue
			}
			for _, setup := range slices.Sorted(maps.Keys(all)) {
				fmt.Printf("%s: %s%s%s: %s\n", load, server, rig.SetupMark, setup, figures(all[setup]))
			}
		}
	}
}
