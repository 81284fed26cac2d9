package peers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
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
	if want := headlinesMarkdown(tables); !strings.Contains(readFile(t, readme), want) {
		t.Errorf("%s does not have\n%s", readme, want)
	}
	if readFile(t, picture) != draw(tables) {
		t.Errorf("%s does not show the headlines", picture)
	}
}

func TestAHeadlineComparesWithTheBestPeer(t *testing.T) {
	heads := []string{"unit", pushdName, "centrifuge", "NATS", nchanName, "bare server", versusPrefix + "centrifuge"}
	row := []string{"load", "3,000", "1,000", "–", "600", "100", "2.9× more"}
	for more, want := range map[bool]string{false: "5.0× more than Nchan", true: "2.9× the rate of centrifuge"} {
		if got := (headline{more: more}).ratioToBest(heads, row); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARatioSaysItsDirection(t *testing.T) {
	for ratio, want := range map[float64]string{0.09: "11× less than Nchan", 1.02: "the same as Nchan", 0.98: "the same as Nchan", 2.5: "2.5× more than Nchan"} {
		if got := withServer(ratioText(ratio), nchanName); got != want {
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

func TestEachComparedServerHasAColumnOfRatios(t *testing.T) {
	cpu := newTable("any", "µs")
	cpu.against = []string{"A", "B"}
	cpu.add("poll", pushdName, 10)
	cpu.add("poll", "A", 20)
	cpu.add("post", pushdName, 10)
	cpu.add("post", "B", 10)
	want := `| µs | pushd | A | B | pushd vs. A | pushd vs. B |
|---|---|---|---|---|---|
| poll | 10 | 20 | – | 2.0× less | – |
| post | 10 | – | 10 | – | the same |
`
	if got := cpu.markdown(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestThePageNamesTheMachinesOfTheRuns(t *testing.T) {
	if want := environmentMarkdown(t, runsOfPage(t)); !strings.Contains(readFile(t, page), want) {
		t.Errorf("%s does not have\n%s", page, want)
	}
}

func TestARunOnAnotherMachineNamesItsTables(t *testing.T) {
	got := environmentMarkdown(t, [][]string{{"a", "10 May 2027", "Xeon"}, {"b", "1 June 2027", "EPYC"}, {"c", "9 May 2027", "Xeon"}})
	if want := "Measured from 9 May 2027 to 10 May 2027, Xeon.\n\nMeasured on 1 June 2027, EPYC: only b.\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// useCopies makes a test write to copies of the files that a run changes.
func useCopies(t *testing.T) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "integration", "peers")
	for _, file := range []string{page, readme, details, notes} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o755); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(dir, file), readFile(t, file))
	}
	t.Chdir(dir)
}

func TestDisturbancesGoToTheNotesInsteadOfThePage(t *testing.T) {
	useCopies(t)
	before := len(rowsOf(t, notes, disturbancesSection))
	latency := newTable("synced", "a table")
	latency.add("p99", pushdName, 10)
	for snapshots := range 2 { // the second run replaces the first one's notes
		latency.noise = disturbances{38 * time.Millisecond, snapshots}
		latency.store(t)
		got := moveDisturbances(t, "a workload", []result{{"p99", "79 ms (" + latency.noise.String() + ")"}, {"elections", "0"}})
		if want := []result{{"p99", "79 ms"}, {"elections", "0"}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if strings.Contains(readFile(t, page), disturbancesPrefix) {
		t.Error("got disturbances in the page, want none")
	}
	if got := len(rowsOf(t, notes, disturbancesSection)); got != before+2 {
		t.Errorf("got %d rows of notes, want %d", got, before+2)
	}
	for _, key := range []string{"a table | pushd's rounds", "a workload | p99"} {
		if want := key + " | longest bare sync 38 ms, snapshots 1 |"; !strings.Contains(readFile(t, notes), want) {
			t.Errorf("the notes do not have %q", want)
		}
	}
}
