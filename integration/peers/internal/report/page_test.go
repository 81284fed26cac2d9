package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// TestMain changes to the directory of the benchmarks, to which the paths of the pages are relative.
func TestMain(m *testing.M) {
	err := os.Chdir(filepath.Join("..", ".."))
	if err != nil {
		panic(err)
	}
	m.Run()
}

func TestABaselineIsComparedButNotPublished(t *testing.T) {
	cpu := NewTable("requests", "µs")
	cpu.Add("poll", rig.PushdName, 10)
	cpu.Add("poll", "Nchan", 20)
	want := cpu.Markdown() + cpu.Footer()
	cpu.Add("poll", rig.BaselinePrefix+rig.PushdName, 30)
	if got := cpu.Markdown() + cpu.Footer(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := cpu.comparisons(); len(got) != 1 || got[0].ratio != 3 {
		t.Errorf("got comparisons %v, want one with the ratio 3", got)
	}
}

func TestTheHeadlinesAndTheirPictureAgreeWithTheTables(t *testing.T) {
	tables := readTables(rig.ReadFile(t, Page))
	for _, h := range headlines {
		if h.cells(tables) == nil {
			t.Errorf("the table %s has no row %q", h.table, h.row)
		}
	}
	if want := headlinesMarkdown(tables); !strings.Contains(rig.ReadFile(t, readme), want) {
		t.Errorf("%s does not have\n%s", readme, want)
	}
	if rig.ReadFile(t, picture) != draw(tables) {
		t.Errorf("%s does not show the headlines", picture)
	}
}

func TestAHeadlineComparesWithTheBestPeer(t *testing.T) {
	heads := []string{"unit", rig.PushdName, "centrifuge", "NATS", rig.NchanName, "bare server", versusPrefix + "centrifuge"}
	row := []string{"load", "3,000", "1,000", "–", "600", "100", "2.9× more"}
	for more, want := range map[bool]string{false: "5.0× more than Nchan", true: "2.9× the rate of centrifuge"} {
		if got := (headline{more: more}).ratioToBest(heads, row); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARatioSaysItsDirection(t *testing.T) {
	for ratio, want := range map[float64]string{0.09: "11× less than Nchan", 1.02: "the same as Nchan", 0.98: "the same as Nchan", 2.5: "2.5× more than Nchan"} {
		if got := withServer(ratioText(ratio), rig.NchanName); got != want {
			t.Errorf("%v: got %q, want %q", ratio, got, want)
		}
	}
}

func TestEachRowOfAnOverloadIsTheMedianOfItsRuns(t *testing.T) {
	got := MedianResults([][]Result{
		{{"p99", "1,300 ms"}, {"back", "15,000 after 25 s"}},
		{{"p99", "9.5 ms"}, {"back", "15,000 after 110 s"}},
		{{"p99", "91 ms"}, {"back", "15,000 after 9 s"}},
	})
	if want := []Result{{"p99", "91 ms"}, {"back", "15,000 after 25 s"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEachComparedServerHasAColumnOfRatios(t *testing.T) {
	cpu := NewTable("any", "µs")
	cpu.Against = []string{"A", "B"}
	cpu.Add("poll", rig.PushdName, 10)
	cpu.Add("poll", "A", 20)
	cpu.Add("post", rig.PushdName, 10)
	cpu.Add("post", "B", 10)
	want := `| µs | pushd | A | B | pushd vs. A | pushd vs. B |
|---|---|---|---|---|---|
| poll | 10 | 20 | – | 2.0× less | – |
| post | 10 | – | 10 | – | the same |
`
	if got := cpu.Markdown(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestThePageNamesTheMachinesOfTheRuns(t *testing.T) {
	if want := environmentMarkdown(t, runsOfPage(t)); !strings.Contains(rig.ReadFile(t, Page), want) {
		t.Errorf("%s does not have\n%s", Page, want)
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
	for _, file := range []string{Page, readme, details, notes} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o755); err != nil {
			t.Fatal(err)
		}
		rig.WriteFile(t, filepath.Join(dir, file), rig.ReadFile(t, file))
	}
	t.Chdir(dir)
}

func TestDisturbancesGoToTheNotesInsteadOfThePage(t *testing.T) {
	useCopies(t)
	before := len(rowsOf(t, notes, disturbancesSection))
	latency := NewTable("synced", "a table")
	latency.Add("p99", rig.PushdName, 10)
	for snapshots := range 2 { // the second run replaces the first one's notes
		latency.noise = disturbances{38 * time.Millisecond, snapshots}
		latency.store(t)
		got := MoveDisturbances(t, "a workload", []Result{{"p99", "79 ms (" + latency.noise.String() + ")"}, {"elections", "0"}})
		if want := []Result{{"p99", "79 ms"}, {"elections", "0"}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if strings.Contains(rig.ReadFile(t, Page), disturbancesPrefix) {
		t.Error("got disturbances in the page, want none")
	}
	if got := len(rowsOf(t, notes, disturbancesSection)); got != before+2 {
		t.Errorf("got %d rows of notes, want %d", got, before+2)
	}
	for _, key := range []string{"a table | pushd's rounds", "a workload | p99"} {
		if want := key + " | longest bare sync 38 ms, snapshots 1 |"; !strings.Contains(rig.ReadFile(t, notes), want) {
			t.Errorf("the notes do not have %q", want)
		}
	}
}
