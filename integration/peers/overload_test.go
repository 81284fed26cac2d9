package peers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// overload is a workload that must not stall the other users of a cluster.
type overload struct {
	name  string // selects it, as in make overload ONLY=storm
	title string // in the table
	run   func(t *trial)
}

// overloads are in the order of their files' names.
var overloads []overload

// addOverload registers a workload. Its file calls it as: var _ = addOverload(…).
func addOverload(o overload) bool {
	overloads = append(overloads, o)
	return true
}

// BenchmarkOverload runs each workload once per build and round, as Overload/WORKLOAD/current and Overload/WORKLOAD/baseline.
// The page keeps the results that a run does not measure. It is not written with PUSHD_PERCENT, or with fewer than 3 rounds.
func BenchmarkOverload(b *testing.B) { runOverloads(b, overloadSection, overloads) }

// runOverloads measures the workloads of one table. The baseline's results are only printed.
func runOverloads(b *testing.B, section string, workloads []overload) {
	stored := rig.SizePercent(b) == 100 && rig.Rounds(b) >= report.LeastRounds
	current, baseline := report.Overloads{}, report.Overloads{}
	if stored {
		current = report.ReadOverloads(rig.ReadFile(b, report.FileOf(b, section)), section)
	}
	for _, o := range workloads {
		b.Run(o.name, func(b *testing.B) {
			var currentRuns, baselineRuns [][]report.Result
			for range rig.Rounds(b) {
				b.Run("current", func(b *testing.B) { currentRuns = append(currentRuns, o.measure(b, rig.PushdBinary)) })
				b.Run("baseline", func(b *testing.B) { baselineRuns = append(baselineRuns, o.measure(b, rig.RequireBaseline(b))) })
			}
			if baselineRuns != nil {
				baseline[o.title] = report.MedianResults(baselineRuns)
			}
			if len(currentRuns) < rig.Rounds(b) {
				return // a run has failed, or was not selected
			}
			current[o.title] = report.MedianResults(currentRuns)
			if stored { // at once, so that a later failure loses nothing
				if report.FileOf(b, section) == report.Page {
					current[o.title] = report.MoveDisturbances(b, o.title, current[o.title])
				}
				report.StoreSection(b, section, current.Markdown(titlesOf(workloads))+fmt.Sprintf("\nEach row is the median of %d runs.\n", rig.Rounds(b)))
			}
		})
	}
	fmt.Printf("\n%s", current.Markdown(titlesOf(workloads)))
	if len(baseline) > 0 {
		fmt.Printf("\nThe baseline, %s:\n\n%s", rig.VersionOf(b, rig.BaselineBinary), baseline.Markdown(titlesOf(workloads)))
	}
}

func titlesOf(workloads []overload) (titles []string) {
	for _, o := range workloads {
		titles = append(titles, o.title)
	}
	return titles
}

// measure runs the workload on one build. It does not return if the run fails.
func (o overload) measure(b *testing.B, binary string) []report.Result {
	t := &trial{B: b, binary: binary}
	syscall.Sync() // an earlier trial's writeback would stall this one's syncs
	o.run(t)
	if b.Failed() {
		b.FailNow()
	}
	b.Log(t.results)
	return t.results
}

const overloadSection = "overload"

func TestAPartialRunKeepsTheOtherOverloads(t *testing.T) {
	text := rig.ReadFile(t, report.Page)
	if got := report.ReadOverloads(text, overloadSection).Markdown(titlesOf(overloads)); !strings.Contains(text, got) {
		t.Errorf("got\n%s\nwant the table that is in the page", got)
	}
}
