package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// A cluster of three mends what one node lost, and takes back what was saved,
// whichever node is asked.

func TestAFlippedBitIsRepairedWhileTheNodeRuns(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	big := strings.Repeat("needle in a haystack ", 45_000)
	for range 8 { // more than a node keeps in memory
		nodes[0].Store("big", big)
	}
	nodes[0].WaitWhole(3)
	want := historyOf(nodes[0])
	for _, p := range nodes { // the leader, too
		path := flipBit(t, p.Dir, "part/*/*.seg", func(b []byte) int { return find(b, "needle") })
		if got := historyOf(p); !slices.Equal(got, want) {
			t.Errorf("%s gives %d events that differ from the %d of before", p.Name, len(got), len(want))
		}
		p.WaitSaid("repaired from another replica")
		p.WaitSaid(path)
	}
}

func TestAMissingOrShortSegmentIsFilledFromTheOthers(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Put("/v1/policies/big", `{"max_bytes":1000000000}`)
	big := strings.Repeat("needle in a haystack ", 49_000)
	for i := range 70 { // the second segment is begun
		nodes[i%3].Store("big", big)
	}
	nodes[0].WaitWhole(3)
	want, victim := historyOf(nodes[0]), nodes[2]
	for what, harm := range map[string]func(path string) error{
		"missing": os.Remove,
		"short":   func(path string) error { return os.Truncate(path, 1000) },
	} {
		victim.Kill()
		paths, _ := filepath.Glob(filepath.Join(victim.Dir, "part/*/*1.seg"))
		path := slices.MaxFunc(paths, func(a, b string) int { return int(sizeOf(t, a) - sizeOf(t, b)) })
		if err := harm(path); err != nil {
			t.Fatal(err)
		}
		victim.Serve()
		waitHistory(victim, want)
		if log := victim.Stderr.String(); !strings.Contains(log, path) || !strings.Contains(log, "it is rebuilt") {
			t.Errorf("%s: the log does not say that %s was damaged:\n%s", what, path, log)
		}
	}
}

func sizeOf(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}
