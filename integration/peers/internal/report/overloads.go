package report

import (
	"fmt"
	"slices"
	"strings"
)

// Result is a cell of the table, with its row's label.
type Result struct{ Label, Value string }

// MedianResults returns each row from the run that has its median.
func MedianResults(runs [][]Result) (medians []Result) {
	for row := range runs[0] {
		var results []Result
		for _, run := range runs {
			results = append(results, run[row])
		}
		slices.SortFunc(results, func(x, y Result) int { return slices.Compare(numbersIn(x.Value), numbersIn(y.Value)) })
		medians = append(medians, results[len(results)/2])
	}
	return medians
}

// Overloads are the results of one build, by the workload's title.
type Overloads map[string][]Result

// ReadOverloads returns the results in a section of the page.
func ReadOverloads(text, section string) Overloads {
	results := Overloads{}
	for _, w := range readTables(text) {
		if w.name != section || len(w.rows) == 0 {
			continue
		}
		title := ""
		for _, cells := range w.rows[1:] {
			if len(cells) == 3 { // only a workload's first row names it
				title, cells = cells[0], cells[1:]
			}
			results[title] = append(results[title], Result{cells[0], cells[1]})
		}
	}
	return results
}

// Markdown returns the table of the workloads with these titles, in their order.
func (r Overloads) Markdown(titles []string) string {
	var b strings.Builder
	b.WriteString("| Workload | Measurement | Result |\n|---|---|---|\n")
	for _, title := range titles {
		for _, row := range r[title] {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", title, row.Label, row.Value)
			title = ""
		}
	}
	return b.String()
}
