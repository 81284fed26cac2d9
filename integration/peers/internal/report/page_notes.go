package report

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// The sections of the notes. The first cell of a row is its key.
const (
	runsSection         = "runs"         // table, date, machine
	disturbancesSection = "disturbances" // workload, measurement, disturbances
)

const dateLayout = "2 January 2006"

// rowsOf returns a table's cells, with the heads.
func rowsOf(b testing.TB, file, section string) [][]string {
	b.Helper()
	for _, t := range readTables(rig.ReadFile(b, file)) {
		if t.name == section {
			return t.rows
		}
	}
	b.Fatalf("%s has no table %s", file, section)
	return nil
}

// runsOfPage returns the runs of the tables that stand in the page.
func runsOfPage(b testing.TB) [][]string {
	b.Helper()
	return slices.DeleteFunc(rowsOf(b, notes, runsSection)[1:], func(run []string) bool { return FileOf(b, run[0]) != Page })
}

// storeNotes replaces the rows of one key in a table of the notes.
func storeNotes(b testing.TB, section, key string, rows ...[]string) {
	b.Helper()
	old := rowsOf(b, notes, section)
	all := slices.DeleteFunc(old[1:], func(row []string) bool { return row[0] == key })
	for _, row := range rows {
		all = append(all, append([]string{key}, row...))
	}
	slices.SortStableFunc(all, func(x, y []string) int { return strings.Compare(x[0], y[0]) })
	replaceSection(b, notes, section, MarkdownTable(old[0], all))
}

// MoveDisturbances stores those of a workload's results in the notes, and returns the bare results.
func MoveDisturbances(b testing.TB, workload string, results []Result) (bare []Result) {
	b.Helper()
	var rows [][]string
	for _, r := range results {
		value, rest, found := strings.Cut(r.Value, " ("+disturbancesPrefix)
		if found {
			rows = append(rows, []string{r.Label, disturbancesPrefix + strings.TrimSuffix(rest, ")")})
		}
		bare = append(bare, Result{r.Label, value})
	}
	storeNotes(b, disturbancesSection, workload, rows...)
	return bare
}

// environmentMarkdown names each machine of the runs once. If there are several, it also names their tables, except
// for the machine that has the most.
func environmentMarkdown(b testing.TB, runs [][]string) string {
	b.Helper()
	var machines, paragraphs []string
	tables, dates := map[string][]string{}, map[string][]time.Time{}
	for _, run := range runs {
		date, err := time.Parse(dateLayout, run[1])
		if err != nil {
			b.Fatal(err)
		}
		m := run[2]
		if tables[m] == nil {
			machines = append(machines, m)
		}
		tables[m], dates[m] = append(tables[m], run[0]), append(dates[m], date)
	}
	slices.SortStableFunc(machines, func(a, b string) int { return len(tables[b]) - len(tables[a]) })
	for i, m := range machines {
		text := fmt.Sprintf("Measured %s, %s", dateRange(dates[m]), m)
		if i > 0 {
			text += ": only " + strings.Join(tables[m], ", ")
		}
		paragraphs = append(paragraphs, text+".\n")
	}
	return strings.Join(paragraphs, "\n")
}

func dateRange(dates []time.Time) string {
	first, last := slices.MinFunc(dates, time.Time.Compare), slices.MaxFunc(dates, time.Time.Compare)
	if first.Equal(last) {
		return "on " + first.Format(dateLayout)
	}
	return fmt.Sprintf("from %s to %s", first.Format(dateLayout), last.Format(dateLayout))
}

// Machine names the processor and the Go version.
func Machine() string {
	return fmt.Sprintf("%s, %d cores, %s", processor(), runtime.NumCPU(), strings.Replace(runtime.Version(), "go", "Go ", 1))
}

var modelName = regexp.MustCompile(`(?m)^model name\s*: (.+)$`)

// processor is what the kernel calls it.
func processor() string {
	text, _ := os.ReadFile("/proc/cpuinfo")
	if m := modelName.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return runtime.GOARCH
}
