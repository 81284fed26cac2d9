package simulation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// housekeepingBugs each take out one rule that keeps housekeeping within its budget.
var housekeepingBugs = []struct {
	name, finds string
	edits       []sourceEdit
}{
	{"a crowded log rewrites itself", "to its log", []sourceEdit{
		{"raftstore/wal/release.go", "return withinShare ||", "return true || withinShare ||"},
	}},
	{"a large last entry pins the log", "of log", []sourceEdit{
		{"raftstore/wal/release.go", "if index > l.snapshot {", "if true {"},
	}},
	{"a purge copies the log onto a full disk", "no space left", []sourceEdit{
		{"raftstore/wal/release.go", " || !l.wal.mayCopy(size, oldest)", ""},
		{"raftstore/wal/release.go", " && !shrinking", ""},
		{"raftstore/wal/purge.go", "for _, s := range p.remaining() {", "for _, s := range p.remaining()[:min(1, len(p.remaining()))] {"},
		{"raftstore/wal/purge.go", "return l.release(s, p.shrinks) }", "return p.Release(l) }"},
	}},
	{"steady deletions rewrite the store every minute", "in compactions", []sourceEdit{
		{"broker/internal/replica/erasure.go", "if e.requested {", "if false {"},
	}},
	{"a small deletion rewrites every segment", "for one small deletion", []sourceEdit{
		{"broker/internal/replica/erasure.go", "if !p.holdsDeleted(s) {", "if s.Len() == 0 {"},
		{"broker/internal/replica/compaction.go", " && !blanks {", " && false {"},
	}},
	{"the log fills most segments with zeros", "to its log", []sourceEdit{
		{"raftstore/wal/segment.go", "return spareSegments\n", "return fewSpares\n"},
	}},
	{"events are copied just before they expire", "in compactions", []sourceEdit{
		{"broker/internal/replica/reclaim.go", "due := r.garbage()", "due := true || r.garbage()"},
	}},
}

func TestTheHousekeepingSearchFindsPlantedBugs(t *testing.T) {
	for _, bug := range housekeepingBugs {
		t.Run(bug.name, func(t *testing.T) {
			patched := patchSources(t, bug.edits...)
			if os.Getenv("PUSHD_TEETH") == "" {
				return
			}
			program := buildPatched(t, ".", patched)
			for seed := 1; seed <= teethSeeds; seed++ {
				cmd := exec.Command(program, "-test.timeout", "1m", "-test.run", "TestHousekeepingStaysWithinItsBudget")
				cmd.Env = append(os.Environ(), fmt.Sprint("PUSHD_SEED=", seed), "PUSHD_TURNOVER_SEEDS=1")
				out, err := cmd.CombinedOutput()
				if err != nil && strings.Contains(string(out), bug.finds) {
					t.Logf("seed %d: %s", seed, firstWrong(string(out)))
					return
				}
			}
			t.Errorf("no history reported %q", bug.finds)
		})
	}
}
