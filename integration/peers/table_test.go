package peers

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// How long a load lasts: what comes in the first part does not count.
const warm, span = 200 * time.Millisecond, 700 * time.Millisecond

// tailSpan is the least time over which a p99 is measured. A shorter one often misses the garbage collector.
const tailSpan = 5 * time.Second

// rounds is how often each load meets each server: PUSHD_ROUNDS, or 3 times.
func rounds(b *testing.B) int {
	b.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("PUSHD_ROUNDS"), "3"))
	if err != nil || n < 1 {
		b.Fatalf("PUSHD_ROUNDS: want a number from 1, got %q", os.Getenv("PUSHD_ROUNDS"))
	}
	return n
}

// sizePercent is PUSHD_PERCENT, or 100. At any other size, the page is not written.
func sizePercent(b *testing.B) int {
	b.Helper()
	percent, err := strconv.Atoi(cmp.Or(os.Getenv("PUSHD_PERCENT"), "100"))
	if err != nil || percent < 1 {
		b.Fatalf("PUSHD_PERCENT: want a number from 1, got %q", os.Getenv("PUSHD_PERCENT"))
	}
	return percent
}

// scaled applies PUSHD_PERCENT to a size.
func scaled(b *testing.B, n int) int { return max(1, n*sizePercent(b)/100) }

// table is what one benchmark finds out: a figure for each load and server.
type table struct {
	name    string   // of its place in the page
	unit    string   // of all figures
	more    bool     // more is better
	against []string // the servers that pushd is compared with one by one; nil: the best of the others
	loads   []string // in the order of the rows
	servers []string // in the order of the columns; pushd is the first

	rounds   map[cell][]float64 // of each server's best setup
	setups   map[cell]setups
	baseline map[cell][]float64 // the other build's figures for pushd's cells
	noise    disturbances       // while pushd's latencies were measured
}

type cell struct{ load, server string }

func newTable(name, unit string) *table {
	return &table{name: name, unit: unit, rounds: make(map[cell][]float64), setups: make(map[cell]setups), baseline: make(map[cell][]float64)}
}

// add adds the figure of one round. The baseline gets no column, and the setups of a server share one.
func (t *table) add(load, server string, figure float64) {
	if column, ok := strings.CutPrefix(server, baselinePrefix); ok {
		at := cell{load, column}
		t.baseline[at] = append(t.baseline[at], figure)
		return
	}
	server, setup, _ := strings.Cut(server, setupMark)
	if !slices.Contains(t.loads, load) {
		t.loads = append(t.loads, load)
	}
	if !slices.Contains(t.servers, server) {
		t.servers = append(t.servers, server)
	}
	at := cell{load, server}
	if t.setups[at] == nil {
		t.setups[at] = setups{}
	}
	t.setups[at][setup] = append(t.setups[at][setup], figure)
	t.rounds[at] = t.setups[at].best(t.more)
}

// median returns the figure that stands in the table, 0 if there is none.
func (t *table) median(load, server string) float64 { return median(t.rounds[cell{load, server}]) }

func median(rounds []float64) float64 {
	if len(rounds) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(rounds))[len(rounds)/2]
}

// The heads of the columns of ratios.
const (
	versusPrefix = "pushd vs. " // before the other server's name
	ratioHead    = "Ratio"      // each cell names the best other server
)

// markdown is the table as it stands in the page.
func (t *table) markdown() string {
	heads := append([]string{t.unit}, t.servers...)
	for _, other := range t.compared() {
		heads = append(heads, versusPrefix+other)
	}
	if t.compared() == nil {
		heads = append(heads, ratioHead)
	}
	var rows [][]string
	for _, load := range t.loads {
		row := []string{load}
		for _, s := range t.servers {
			row = append(row, figure(t.median(load, s)))
		}
		rows = append(rows, append(row, t.ratios(load)...))
	}
	return markdownTable(heads, rows)
}

// machine names the processor and the Go version.
func machine() string {
	return fmt.Sprintf("%s, %d cores, %s", processor(), runtime.NumCPU(), strings.Replace(runtime.Version(), "go", "Go ", 1))
}

// count is the number of rounds.
func (t *table) count() int { return len(t.rounds[cell{t.loads[0], t.servers[0]}]) }

// spread says in percent how far figures are from their medians: half of them are
// nearer.
func (t *table) spread() float64 {
	var far []float64
	for at, rounds := range t.rounds {
		for _, v := range rounds {
			far = append(far, 100*math.Abs(v/t.median(at.load, at.server)-1))
		}
	}
	slices.Sort(far)
	return far[len(far)/2]
}

// compared returns the servers that have a column of ratios, or nil if each row is compared with its best.
func (t *table) compared() []string {
	if len(t.servers) == 2 {
		return t.servers[1:]
	}
	return t.against
}

// ratios returns the cells that compare pushd's figure with those of others.
func (t *table) ratios(load string) (cells []string) {
	to := func(other string) string {
		if t.median(load, other) == 0 {
			return figure(0)
		}
		return ratioText(t.median(load, t.servers[0]) / t.median(load, other))
	}
	if t.compared() == nil {
		return []string{withServer(to(t.best(load)), t.best(load))}
	}
	for _, other := range t.compared() {
		cells = append(cells, to(other))
	}
	return cells
}

// ratioText states a ratio with its direction, as in "11× less".
func ratioText(ratio float64) string {
	times, direction := ratio, "more"
	if ratio < 1 {
		times, direction = 1/ratio, "less"
	}
	if figure(times) == figure(1) {
		return "the same"
	}
	return fmt.Sprintf("%s× %s", figure(times), direction)
}

// withServer completes a [ratioText], as in "11× less than Nchan".
func withServer(text, other string) string {
	switch text {
	case figure(0):
		return text
	case ratioText(1):
		return text + " as " + other
	}
	return text + " than " + other
}

// best is the best of the others.
func (t *table) best(load string) string {
	others := slices.DeleteFunc(slices.Clone(t.servers[1:]), func(s string) bool { return t.median(load, s) == 0 })
	if len(others) == 0 {
		return ""
	}
	slices.SortFunc(others, func(a, b string) int { return cmp.Compare(t.median(load, a), t.median(load, b)) })
	if t.more {
		return others[len(others)-1]
	}
	return others[0]
}

// figure writes a number with two digits that count, or three from 100 on.
func figure(v float64) string {
	switch {
	case v == 0:
		return "–"
	case v >= 100:
		unit := math.Pow(10, math.Floor(math.Log10(v))-2)
		return thousands(int(math.Round(v/unit) * unit))
	case v >= 10:
		return fmt.Sprintf("%.0f", v)
	case v >= 1:
		return fmt.Sprintf("%.1f", v)
	case v < 0.01:
		return fmt.Sprintf("%.4f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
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
