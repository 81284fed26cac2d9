package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	root    = "../../"
	Page    = root + "cmd/pushd/docs/benchmarks.md"
	picture = root + "cmd/pushd/docs/benchmarks.svg"
	readme  = root + "README.md"
	details = "README.md"          // has the tables that only contributors need
	notes   = "../bench/README.md" // has the date and machine of each table, and what disturbed the page's latencies
)

// place is where a table stands in the page.
var place = regexp.MustCompile(`(?s)<!-- compare/([a-z-]+) -->\n(.*?)<!-- /compare -->`)

// Write puts the table into its place in the page or the details, and updates the headlines and their picture.
func (t *Table) Write(b *testing.B) {
	b.Helper()
	fmt.Printf("\n%s", t.Markdown()+t.Footer())
	if rig.SizePercent(b) == 100 {
		t.store(b)
	}
	t.printSetups()
	t.CompareBuilds(b)
}

// store is the part of Write that changes files. The disturbances of a table in the page go to the notes.
func (t *Table) store(b testing.TB) {
	b.Helper()
	stored := *t
	if t.noise != (disturbances{}) && FileOf(b, t.Name) == Page {
		storeNotes(b, disturbancesSection, t.Unit, []string{"pushd's rounds", t.noise.String()})
		stored.noise = disturbances{}
	}
	StoreSection(b, t.Name, stored.Markdown()+stored.Footer())
}

// Footer says how the figures vary.
func (t *Table) Footer() string {
	text := fmt.Sprintf("\nMedian of %d rounds; median deviation %.0f%%.", t.count(), t.spread())
	if t.noise != (disturbances{}) {
		text += fmt.Sprintf(" In pushd's rounds: %s.", t.noise)
	}
	return text + "\n"
}

// WriteSection prints a section, and stores it unless PUSHD_PERCENT has changed the size of the run.
func WriteSection(b *testing.B, name, markdown string) {
	b.Helper()
	fmt.Printf("\n%s", markdown)
	if rig.SizePercent(b) == 100 {
		StoreSection(b, name, markdown)
	}
}

// StoreSection is WriteSection without the printing.
func StoreSection(b testing.TB, name, markdown string) {
	b.Helper()
	replaceSection(b, FileOf(b, name), name, markdown)
	storeNotes(b, runsSection, name, []string{time.Now().UTC().Format(dateLayout), Machine()})
	replaceSection(b, Page, "environment", environmentMarkdown(b, runsOfPage(b)))
	tables := readTables(rig.ReadFile(b, Page))
	replaceSection(b, readme, headlinesSection, headlinesMarkdown(tables))
	rig.WriteFile(b, picture, draw(tables))
}

// FileOf returns the file in which a table belongs.
func FileOf(b testing.TB, section string) string {
	b.Helper()
	if slices.ContainsFunc(readTables(rig.ReadFile(b, details)), func(t written) bool { return t.name == section }) {
		return details
	}
	return Page
}

func replaceSection(b testing.TB, file, name, markdown string) {
	b.Helper()
	found := false
	text := place.ReplaceAllStringFunc(rig.ReadFile(b, file), func(old string) string {
		if place.FindStringSubmatch(old)[1] != name {
			return old
		}
		found = true
		return fmt.Sprintf("<!-- compare/%s -->\n\n%s\n<!-- /compare -->", name, markdown)
	})
	if !found {
		b.Fatalf("%s has no place for the table %s", file, name)
	}
	rig.WriteFile(b, file, text)
}

// written is a table as it stands in the page.
type written struct {
	name string
	rows [][]string // the cells, with the heads
}

func readTables(text string) (tables []written) {
	for _, m := range place.FindAllStringSubmatch(text, -1) {
		t := written{name: m[1]}
		for line := range strings.Lines(m[2]) {
			if strings.HasPrefix(line, "| ") {
				t.rows = append(t.rows, strings.Split(strings.Trim(line, "| \n"), " | "))
			}
		}
		tables = append(tables, t)
	}
	return tables
}

func MarkdownTable(heads []string, rows [][]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|%s\n", strings.Join(heads, " | "), strings.Repeat("---|", len(heads)))
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	return b.String()
}

// WriteRow replaces the row of a table that has the same first cell, or adds it.
func WriteRow(b *testing.B, section string, row []string) {
	b.Helper()
	rows := rowsOf(b, FileOf(b, section), section)
	if i := slices.IndexFunc(rows, func(old []string) bool { return old[0] == row[0] }); i >= 0 {
		rows[i] = row
	} else {
		rows = append(rows, row)
	}
	WriteSection(b, section, MarkdownTable(rows[0], rows[1:]))
}
