package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Table is what one benchmark finds out: a figure for each load and server.
type Table struct {
	Name    string   // of its place in the page
	Unit    string   // of all figures
	More    bool     // more is better
	Against []string // the servers that pushd is compared with one by one; nil: the best of the others
	Loads   []string // in the order of the rows
	servers []string // in the order of the columns; pushd is the first

	rounds   map[cell][]float64 // of each server's best setup
	setups   map[cell]setups
	baseline map[cell][]float64 // the other build's figures for pushd's cells
	noise    disturbances       // while pushd's latencies were measured
}

type cell struct{ load, server string }

// NewTable returns an empty table for the section compare/NAME.
func NewTable(name, unit string) *Table {
	return &Table{Name: name, Unit: unit, rounds: make(map[cell][]float64), setups: make(map[cell]setups), baseline: make(map[cell][]float64)}
}

// Add adds the figure of one round. The baseline gets no column, and the setups of a server share one.
func (t *Table) Add(load, server string, figure float64) {
	if column, ok := strings.CutPrefix(server, rig.BaselinePrefix); ok {
		at := cell{load, column}
		t.baseline[at] = append(t.baseline[at], figure)
		return
	}
	server, setup, _ := strings.Cut(server, rig.SetupMark)
	if !slices.Contains(t.Loads, load) {
		t.Loads = append(t.Loads, load)
	}
	if !slices.Contains(t.servers, server) {
		t.servers = append(t.servers, server)
	}
	at := cell{load, server}
	if t.setups[at] == nil {
		t.setups[at] = setups{}
	}
	t.setups[at][setup] = append(t.setups[at][setup], figure)
	t.rounds[at] = t.setups[at].best(t.More)
}

// Median returns the figure that stands in the table, 0 if there is none.
func (t *Table) Median(load, server string) float64 { return rig.Median(t.rounds[cell{load, server}]) }

// The heads of the columns of ratios.
const (
	versusPrefix = "pushd vs. " // before the other server's name
	ratioHead    = "Ratio"      // each cell names the best other server
)

// Markdown is the table as it stands in the page.
func (t *Table) Markdown() string {
	heads := append([]string{t.Unit}, t.servers...)
	for _, other := range t.compared() {
		heads = append(heads, versusPrefix+other)
	}
	if t.compared() == nil {
		heads = append(heads, ratioHead)
	}
	var rows [][]string
	for _, load := range t.Loads {
		row := []string{load}
		for _, s := range t.servers {
			row = append(row, Figure(t.Median(load, s)))
		}
		rows = append(rows, append(row, t.ratios(load)...))
	}
	return MarkdownTable(heads, rows)
}

// count is the number of rounds.
func (t *Table) count() int { return len(t.rounds[cell{t.Loads[0], t.servers[0]}]) }

// spread says in percent how far figures are from their medians: half of them are
// nearer.
func (t *Table) spread() float64 {
	var far []float64
	for at, rounds := range t.rounds {
		for _, v := range rounds {
			far = append(far, 100*math.Abs(v/t.Median(at.load, at.server)-1))
		}
	}
	slices.Sort(far)
	return far[len(far)/2]
}

// compared returns the servers that have a column of ratios, or nil if each row is compared with its best.
func (t *Table) compared() []string {
	if len(t.servers) == 2 {
		return t.servers[1:]
	}
	return t.Against
}

// ratios returns the cells that compare pushd's figure with those of others.
func (t *Table) ratios(load string) (cells []string) {
	to := func(other string) string {
		if t.Median(load, other) == 0 {
			return Figure(0)
		}
		return ratioText(t.Median(load, t.servers[0]) / t.Median(load, other))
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
	if Figure(times) == Figure(1) {
		return "the same"
	}
	return fmt.Sprintf("%s× %s", Figure(times), direction)
}

// withServer completes a [ratioText], as in "11× less than Nchan".
func withServer(text, other string) string {
	switch text {
	case Figure(0):
		return text
	case ratioText(1):
		return text + " as " + other
	}
	return text + " than " + other
}

// best is the best of the others.
func (t *Table) best(load string) string {
	others := slices.DeleteFunc(slices.Clone(t.servers[1:]), func(s string) bool { return t.Median(load, s) == 0 })
	if len(others) == 0 {
		return ""
	}
	slices.SortFunc(others, func(a, b string) int { return cmp.Compare(t.Median(load, a), t.Median(load, b)) })
	if t.More {
		return others[len(others)-1]
	}
	return others[0]
}
