package peers

import (
	"slices"
	"strings"
	"testing"
)

func TestAPartialRunKeepsTheOtherOverloads(t *testing.T) {
	text := readFile(t, page)
	if got := readOverloads(text, overloadSection).markdown(overloads); !strings.Contains(text, got) {
		t.Errorf("got\n%s\nwant the table that is in the page", got)
	}
}

func TestABaselineIsComparedButNotPublished(t *testing.T) {
	cpu := newTable("requests", "µs")
	cpu.add("poll", pushdName, 10)
	cpu.add("poll", "Nchan", 20)
	want := cpu.markdown() + cpu.footer()
	cpu.add("poll", baselinePrefix+pushdName, 30)
	if got := cpu.markdown() + cpu.footer(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := cpu.comparisons(); len(got) != 1 || got[0].ratio != 3 {
		t.Errorf("got comparisons %v, want one with the ratio 3", got)
	}
}

func TestTheHeadlinesAndTheirPictureAgreeWithTheTables(t *testing.T) {
	tables := readTables(readFile(t, page))
	for _, h := range headlines {
		if h.cells(tables) == nil {
			t.Errorf("the table %s has no row %q", h.table, h.row)
		}
	}
	for _, file := range []string{readme, page} {
		if want := headlinesMarkdown(tables); !strings.Contains(readFile(t, file), want) {
			t.Errorf("%s does not have\n%s", file, want)
		}
	}
	if readFile(t, picture) != draw(tables) {
		t.Errorf("%s does not show the headlines", picture)
	}
}

func TestARatioSaysItsDirection(t *testing.T) {
	for ratio, want := range map[float64]string{0.09: "11× less than Nchan", 1.02: "the same as Nchan", 0.98: "the same as Nchan", 2.5: "2.5× more than Nchan"} {
		if got := ratioText(ratio, nchanName); got != want {
			t.Errorf("%v: got %q, want %q", ratio, got, want)
		}
	}
}

func TestEachRowOfAnOverloadIsTheMedianOfItsRuns(t *testing.T) {
	got := medianResults([][]result{
		{{"p99", "1,300 ms"}, {"back", "15,000 after 25 s"}},
		{{"p99", "9.5 ms"}, {"back", "15,000 after 110 s"}},
		{{"p99", "91 ms"}, {"back", "15,000 after 9 s"}},
	})
	if want := []result{{"p99", "91 ms"}, {"back", "15,000 after 25 s"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
