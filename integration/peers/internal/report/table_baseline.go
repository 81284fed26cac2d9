package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	leastDifference = 1.1 // the ratio of two builds' medians up to which a difference counts as noise
	LeastRounds     = 3   // fewer say nothing about the noise
)

// comparison is one figure of both builds, in each round.
type comparison struct {
	label             string
	current, baseline []float64
	ratio             float64 // of the medians; above 1, the current build is better
}

// beyondNoise reports whether the medians differ clearly, and every round of one build is better than every round of the other.
func (c comparison) beyondNoise() bool {
	apart := slices.Min(c.current) > slices.Max(c.baseline) || slices.Max(c.current) < slices.Min(c.baseline)
	return len(c.current) >= LeastRounds && apart && max(c.ratio, 1/c.ratio) > leastDifference
}

// comparisons returns the figures that were also measured with the baseline.
func (t *Table) comparisons() (list []comparison) {
	for _, load := range t.Loads {
		for _, server := range t.servers {
			current, baseline := t.rounds[cell{load, server}], t.baseline[cell{load, server}]
			if baseline == nil {
				continue
			}
			c := comparison{load, current, baseline, rig.Median(baseline) / rig.Median(current)}
			if t.More {
				c.ratio = 1 / c.ratio
			}
			if server != rig.PushdName {
				c.label += " (" + server + ")"
			}
			list = append(list, c)
		}
	}
	return list
}

// CompareBuilds prints every row's ratio to the baseline, if there is one.
func (t *Table) CompareBuilds(b *testing.B) {
	b.Helper()
	list := t.comparisons()
	if list == nil {
		return
	}
	version := rig.VersionOf(b, rig.BaselineBinary)
	fmt.Printf("\n| %s | This build, by round | %s, by round | Ratio | Beyond the noise |\n|---|---|---|---|---|\n", t.Unit, version)
	for _, c := range list {
		verdict := "no"
		if c.beyondNoise() {
			verdict = map[bool]string{true: "better", false: "worse"}[c.ratio > 1]
		}
		fmt.Printf("| %s | %s | %s | %.2f | %s |\n", c.label, figures(c.current), figures(c.baseline), c.ratio, verdict)
	}
}

func figures(rounds []float64) string {
	var list []string
	for _, v := range rounds {
		list = append(list, Figure(v))
	}
	return strings.Join(list, " / ")
}
