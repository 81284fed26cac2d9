package peers

import (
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

func TestTheSentencesThatQuoteFiguresExist(t *testing.T) {
	for _, q := range quotes {
		if !q.pattern().MatchString(readFile(t, root+q.file)) {
			t.Errorf("%s does not say: %s", q.file, q.sentence)
		}
	}
}
