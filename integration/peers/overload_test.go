package peers

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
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
	stored := sizePercent(b) == 100 && rounds(b) >= leastRounds
	current, baseline := overloadResults{}, overloadResults{}
	if stored {
		current = readOverloads(readFile(b, fileOf(b, section)), section)
	}
	for _, o := range workloads {
		b.Run(o.name, func(b *testing.B) {
			var currentRuns, baselineRuns [][]result
			for range rounds(b) {
				b.Run("current", func(b *testing.B) { currentRuns = append(currentRuns, o.measure(b, pushdBinary)) })
				b.Run("baseline", func(b *testing.B) { baselineRuns = append(baselineRuns, o.measure(b, requireBaseline(b))) })
			}
			if baselineRuns != nil {
				baseline[o.title] = medianResults(baselineRuns)
			}
			if len(currentRuns) < rounds(b) {
				return // a run has failed, or was not selected
			}
			current[o.title] = medianResults(currentRuns)
			if stored { // at once, so that a later failure loses nothing
				if fileOf(b, section) == page {
					current[o.title] = moveDisturbances(b, o.title, current[o.title])
				}
				storeSection(b, section, current.markdown(workloads)+fmt.Sprintf("\nEach row is the median of %d runs.\n", rounds(b)))
			}
		})
	}
	fmt.Printf("\n%s", current.markdown(workloads))
	if len(baseline) > 0 {
		fmt.Printf("\nThe baseline, %s:\n\n%s", versionOf(b, baselineBinary), baseline.markdown(workloads))
	}
}

// measure runs the workload on one build. It does not return if the run fails.
func (o overload) measure(b *testing.B, binary string) []result {
	t := &trial{B: b, binary: binary}
	syscall.Sync() // an earlier trial's writeback would stall this one's syncs
	o.run(t)
	if b.Failed() {
		b.FailNow()
	}
	b.Log(t.results)
	return t.results
}

// medianResults returns each row from the run that has its median.
func medianResults(runs [][]result) (medians []result) {
	for row := range runs[0] {
		var results []result
		for _, run := range runs {
			results = append(results, run[row])
		}
		slices.SortFunc(results, func(x, y result) int { return slices.Compare(numbersIn(x.value), numbersIn(y.value)) })
		medians = append(medians, results[len(results)/2])
	}
	return medians
}

var decimal = regexp.MustCompile(`[0-9][0-9,]*(\.[0-9]+)?`)

func numbersIn(text string) (numbers []float64) {
	for _, digits := range decimal.FindAllString(text, -1) {
		n, _ := strconv.ParseFloat(strings.ReplaceAll(digits, ",", ""), 64) // the expression matches numbers only
		numbers = append(numbers, n)
	}
	return numbers
}

const overloadSection = "overload"

// overloadResults are the results of one build, by the workload's title.
type overloadResults map[string][]result

// readOverloads returns the results in a section of the page.
func readOverloads(text, section string) overloadResults {
	results := overloadResults{}
	for _, w := range readTables(text) {
		if w.name != section || len(w.rows) == 0 {
			continue
		}
		title := ""
		for _, cells := range w.rows[1:] {
			if len(cells) == 3 { // only a workload's first row names it
				title, cells = cells[0], cells[1:]
			}
			results[title] = append(results[title], result{cells[0], cells[1]})
		}
	}
	return results
}

func (r overloadResults) markdown(workloads []overload) string {
	var b strings.Builder
	b.WriteString("| Workload | Measurement | Result |\n|---|---|---|\n")
	for _, o := range workloads {
		title := o.title
		for _, row := range r[o.title] {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", title, row.label, row.value)
			title = ""
		}
	}
	return b.String()
}
