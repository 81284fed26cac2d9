package peers

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	root    = "../../"
	page    = root + "cmd/pushd/docs/benchmarks.md"
	picture = root + "cmd/pushd/docs/benchmarks.svg"
	readme  = root + "README.md"
	details = "README.md"          // has the tables that only contributors need
	notes   = "../bench/README.md" // has the date and machine of each table, and what disturbed the page's latencies
)

// place is where a table stands in the page.
var place = regexp.MustCompile(`(?s)<!-- compare/([a-z-]+) -->\n(.*?)<!-- /compare -->`)

// write puts the table into its place in the page or the details, and updates the headlines and their picture.
func (t *table) write(b *testing.B) {
	b.Helper()
	fmt.Printf("\n%s", t.markdown()+t.footer())
	if sizePercent(b) == 100 {
		t.store(b)
	}
	t.printSetups()
	t.compareBuilds(b)
}

// store is the part of write that changes files. The disturbances of a table in the page go to the notes.
func (t *table) store(b testing.TB) {
	b.Helper()
	stored := *t
	if t.noise != (disturbances{}) && fileOf(b, t.name) == page {
		storeNotes(b, disturbancesSection, t.unit, []string{"pushd's rounds", t.noise.String()})
		stored.noise = disturbances{}
	}
	storeSection(b, t.name, stored.markdown()+stored.footer())
}

// footer says how the figures vary.
func (t *table) footer() string {
	text := fmt.Sprintf("\nMedian of %d rounds; median deviation %.0f%%.", t.count(), t.spread())
	if t.noise != (disturbances{}) {
		text += fmt.Sprintf(" In pushd's rounds: %s.", t.noise)
	}
	return text + "\n"
}

func writeSection(b *testing.B, name, markdown string) {
	b.Helper()
	fmt.Printf("\n%s", markdown)
	if sizePercent(b) == 100 {
		storeSection(b, name, markdown)
	}
}

// storeSection is writeSection without the printing.
func storeSection(b testing.TB, name, markdown string) {
	b.Helper()
	replaceSection(b, fileOf(b, name), name, markdown)
	storeNotes(b, runsSection, name, []string{time.Now().UTC().Format(dateLayout), machine()})
	replaceSection(b, page, "environment", environmentMarkdown(b, runsOfPage(b)))
	tables := readTables(readFile(b, page))
	replaceSection(b, readme, headlinesSection, headlinesMarkdown(tables))
	writeFile(b, picture, draw(tables))
}

// fileOf returns the file in which a table belongs.
func fileOf(b testing.TB, section string) string {
	b.Helper()
	if slices.ContainsFunc(readTables(readFile(b, details)), func(t written) bool { return t.name == section }) {
		return details
	}
	return page
}

func replaceSection(b testing.TB, file, name, markdown string) {
	b.Helper()
	found := false
	text := place.ReplaceAllStringFunc(readFile(b, file), func(old string) string {
		if place.FindStringSubmatch(old)[1] != name {
			return old
		}
		found = true
		return fmt.Sprintf("<!-- compare/%s -->\n\n%s\n<!-- /compare -->", name, markdown)
	})
	if !found {
		b.Fatalf("%s has no place for the table %s", file, name)
	}
	writeFile(b, file, text)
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

func markdownTable(heads []string, rows [][]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|%s\n", strings.Join(heads, " | "), strings.Repeat("---|", len(heads)))
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	return b.String()
}

func readFile(b testing.TB, name string) string {
	b.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		b.Fatal(err)
	}
	return string(text)
}

func writeFile(b testing.TB, name, text string) {
	b.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		b.Fatal(err)
	}
}
