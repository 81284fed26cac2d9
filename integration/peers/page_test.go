package peers

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	root    = "../../"
	page    = root + "cmd/pushd/docs/benchmarks.md"
	picture = root + "cmd/pushd/docs/benchmarks.svg"
)

// place is where a table stands in the page.
var place = regexp.MustCompile(`(?s)<!-- compare/([a-z-]+) -->\n(.*?)<!-- /compare -->`)

// write puts the table into its place in the page, and brings what depends on the
// page up to date: the picture, and sentences elsewhere.
func (t *table) write(b *testing.B) {
	b.Helper()
	writeSection(b, t.name, t.markdown()+t.footer())
	t.compareBuilds(b)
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
func storeSection(b *testing.B, name, markdown string) {
	b.Helper()
	text, measured := readFile(b, page), "Measured on "+environment()+".\n"
	if flag.Lookup("test.bench").Value.String() == "." {
		text = replaceSection(b, text, "environment", measured)
	} else { // a partial run must not put its machine's name on the other tables
		markdown += measured
	}
	text = replaceSection(b, text, name, markdown)
	writeFile(b, page, text)
	tables := readTables(text)
	writeFile(b, picture, draw(tables))
	for _, q := range quotes {
		q.update(b, tables)
	}
}

func replaceSection(b *testing.B, text, name, markdown string) string {
	b.Helper()
	found := false
	text = place.ReplaceAllStringFunc(text, func(old string) string {
		if place.FindStringSubmatch(old)[1] != name {
			return old
		}
		found = true
		return fmt.Sprintf("<!-- compare/%s -->\n\n%s\n<!-- /compare -->", name, markdown)
	})
	if !found {
		b.Fatalf("%s has no place for the table %s", page, name)
	}
	return text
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

// quote is a sentence that gives figures of the page.
type quote struct {
	file     string
	sentence string // %s stands for each figure
	table    string
	row      int
	columns  []int
}

var quotes = []quote{
	{"README.md", "publishing pauses for %s ms (NATS JetStream: %s ms).", "failover", 1, []int{1, 2}},
	{"README.md", "an idle WebSocket takes %s KiB of memory (Nchan: %s KiB, centrifuge: %s KiB)", browsersSection, 5, []int{1, 3, 2}},
	{"README.md", "an SSE stream on HTTP/2 takes %s KiB (Nchan: %s KiB, centrifuge: %s KiB).", browsersSection, 9, []int{1, 3, 2}},
	{"README.md", "Without TLS, a WebSocket takes %s KiB (Nchan: %s KiB, centrifuge: %s KiB).", "memory", 2, []int{1, 4, 2}},
	{"README.md", "%s µs of CPU per WebSocket (Nchan: %s µs, centrifuge: %s µs)", browsersSection, 1, []int{1, 3, 2}},
	{"README.md", "%s µs per SSE stream (Nchan: %s µs, centrifuge: %s µs)", browsersSection, 3, []int{1, 3, 2}},
	{"README.md", "%s µs per long poll (Nchan: %s µs)", browsersSection, 4, []int{1, 3}},
	{"README.md", "the pause is %s ms (JetStream: %s ms)", "failover", 2, []int{1, 2}},
	{"README.md", "a delivery takes %s µs of CPU (centrifuge: %s µs, Nchan: %s µs).", "deliver", 6, []int{1, 2, 4}},
	{"README.md", "The p99 latency is %s ms (centrifuge: %s ms, Nchan: %s ms).", "deliver-latency", 4, []int{1, 2, 4}},
}

// pattern matches the sentence with any figures.
func (q quote) pattern() *regexp.Regexp {
	return regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(q.sentence), "%s", `[0-9.,]+`))
}

// update puts the figures of now into the sentence.
func (q quote) update(b *testing.B, tables []written) {
	b.Helper()
	var figures []any
	for _, t := range tables {
		for _, column := range q.columns {
			if t.name == q.table && len(t.rows) > 0 {
				figures = append(figures, t.rows[q.row][column])
			}
		}
	}
	if figures == nil {
		return // not measured yet
	}
	old := q.pattern()
	text := readFile(b, root+q.file)
	if !old.MatchString(text) {
		b.Errorf("%s does not say: %s", q.file, q.sentence) // the benchmark's other tables are still written
		return
	}
	writeFile(b, root+q.file, old.ReplaceAllLiteralString(text, fmt.Sprintf(q.sentence, figures...)))
}

func readFile(b testing.TB, name string) string {
	b.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		b.Fatal(err)
	}
	return string(text)
}

func writeFile(b *testing.B, name, text string) {
	b.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		b.Fatal(err)
	}
}
