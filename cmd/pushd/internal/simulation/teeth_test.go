package simulation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// powerCuts is the test for what power cuts take. A whole cluster whose disks never
// sync does not come back from them, so a simulation would never end.
const powerCuts = "TestNothingAcknowledgedIsLostInPowerCuts"

// plantedBugs are bugs that a simulation must find, or the power cuts: each replaces
// some text of a file, which stands there once.
var plantedBugs = []struct{ name, file, text, with, finds string }{
	{
		"events are acknowledged before they are synced", "raftstore/wal/log.go",
		"return s.file.Sync()", "return nil", powerCuts,
	},
	{
		"events that come again are stored again", "broker/internal/replica/apply.go",
		"if seen, ok := p.dedupe.Find(id); ok &&", "if seen, ok := p.dedupe.Find(id); false && ok &&", "twice",
	},
	{
		"cursors are off by one", "broker/internal/subscriber/subscription_pull.go",
		"c.position = e.Position\n", "c.position = e.Position + 1\n", "was next",
	},
	{
		"a webhook's progress is not stored", "broker/internal/delivery/leadership.go",
		"err := l.d.broker.SaveProgress(ctx, l.partition, list)", "err := ctx.Err()", "again after",
	},
	{
		"events expire by the machine's clock", "cmd/pushd/node/node.go",
		"Fatal: n.control.SegmentFailed, Now: n.clock.Now", "Fatal: n.control.SegmentFailed, Now: n.cfg.clocks().Wall", "are gone",
	},
	{
		"clock: a starting node takes the earlier of two clocks", "cmd/pushd/internal/clock/clock.go",
		"if agreed := largestAgreement(offsets); len(agreed) > storageNodes/2 {", "if agreed := offsets[:min(1, len(offsets))]; len(offsets) > 1 || storageNodes == 1 {", " early",
	},
	{
		"clock: a node that was alone imposes its time", "cmd/pushd/internal/clock/clock.go",
		"return r.State == Known }); i >= 0", "return r.State != Unknown }); i >= 0", "WRONG",
	},
	{
		"clock: a node issues cursors before it knows the time", "edge/internal/session/time.go",
		"return q.Start, err\n", "return q.Start, nil\n", "without hist",
	},
	{
		"expected offsets are not compared", "broker/internal/replica/apply.go",
		"if *q.IfMatch == last {", "if last+1 > 0 {", "have no order",
	},
	{
		"retention follows a catalog that may be stale", "broker/internal/replica/retention_policies.go",
		"return r.logged.Load().rules()", "return rules{r.p.catalog(), r.logged.Load().holders}", " events of aged.",
	},
	{
		"split: a parent accepts its child's topics", "broker/internal/replica/apply.go", "if !p.Shard().Owns(q.Event.Topic) {", "if false {", "WRONG",
	},
	{
		"split: a cursor skips to the child's own events", "broker/internal/subscriber/split_cursor.go",
		"c.Began = s.Child, min(c.Position, s.Position),", "c.Began = s.Child, s.Position,", "was next",
	},
	{
		"a replica serves before it has replayed its log", "cmd/pushd/internal/control/groups.go",
		"Current() bool {\n\tif !r.current.Load() {", "Current() bool {\n\tif false {", "the deleted topic",
	},
	{
		"a subscriber without hist starts at the end of a stale replica", "broker/internal/subscriber/subscription_prepare.go",
		"(p.certain || p.late == nil || p.late.current.Load())", "true", "without hist",
	},
	{
		"a confirmation of any age counts as current", "broker/internal/leaders/current.go",
		"!c.at.Before(since) && ", "", "said up_to_date",
	},
	{
		"a backup is taken from a stale node", "broker/current.go",
		"if current || ctx.Value(allowStale{}) != nil {", "if true {", "a backup through",
	},
	{
		"a new leader forgets the leases of a consumer", "broker/internal/progress/state.go",
		"r.hold(it, next)\n", "r.hold(it, 1)\n", "two live leases",
	},
	{
		"an acknowledgement is confirmed before it is replicated", "broker/internal/delivery/lease_settle.go",
		"readers[0].lead.await(ctx, commits...)", "readers[0].lead.await(ctx)", "after its acknowledgement",
	},
	{
		"a replay stores a copy of a consumer's state", "broker/consumer_serve.go",
		"rewind != nil && q.Epoch > 1", "rewind != nil && false", "consumer ordered: ",
	},
	{
		"bursts: the default limits remove unfinished events", "broker/internal/replica/trim_rule.go",
		"r.held, r.protected = min(r.held, first), min(r.protected, first)", "", "consumer burst: ",
	},
	{
		"a full topic accepts events", "broker/internal/replica/backlog.go",
		"if room == nil || e.End ||", "if true || e.End ||", "of the full topic",
	},
	{
		"split: a child loses its scheduled events", "broker/internal/replica/split_apply.go",
		"p.pending.Keep(shard.Owns)", "p.pending.Keep(func(topic string) bool { return p.id == 0 && shard.Owns(topic) })", "never published",
	},
	{
		"a retry stores a scheduled event again", "broker/internal/replica/scheduled.go",
		"p.dedupe.Find(id); ok {", "p.dedupe.Find(id); false && ok {", "was published again",
	},
	{
		"a scheduled event that is due survives its cancel", "broker/internal/replica/scheduled.go",
		"p.pending.Remove(old)", "if old.Due > now { p.pending.Remove(old) }", "canceled or replaced it",
	},
	{
		"a replaced scheduled event stays due", "broker/internal/scheduled/set.go",
		"s.byDue.Delete(old)", "", "canceled or replaced it",
	},
	{
		"a scheduled event is published with an earlier one", "broker/internal/scheduled/set.go",
		"if item.Due > now ||", "if item.Due > now+int64(100*time.Millisecond) ||", "before it was due",
	},
	{
		"service: a batch without ids is not retried", "broker/publish_lanes.go", "if isRepeatable(batch) ||", "if true ||", "no service",
	},
	{
		"service: a repeated batch is stored again", "broker/internal/replica/apply_batches.go", "if !applied {", "if true || !applied {", "twice",
	},
	{
		"service: a leader with a closed port stays", "cmd/pushd/internal/control/reach.go", "r.failures(from, to) >= handOverAfter", "false", "no service",
	},
	{
		"service: the status omits closed ports", "cmd/pushd/internal/control/status.go", "notePaths(&s, reports)", "", "hides a fault",
	},
	{
		"service: a warning outlasts its cause", "cluster/udp.go", "delete(w.failed, n.Name)", "", "nothing is wrong",
	},
	{
		"disks: a leader with a slow disk stays", "cmd/pushd/internal/control/stall.go", "own.For < stallHandOver ||", "true ||", "time to react",
	},
	{
		"removals: a replica without room is never emptied", "cmd/pushd/internal/control/refill.go", "case room < needed:", "case true:", "every replica caught up",
	},
	{
		"removals: a backup omits replaced topics", "protocol/client/snapshot_save.go", "b.saveReplacements, ", "", "the backup lacks",
	},
	{
		"removals: a repair restores erased content", "broker/internal/replica/repair.go",
		"raw, err = blankRaw(raw)", "", "a file has the removed event",
	},
	{
		"removals: a tail keeps an erased event", "broker/internal/replica/erased_apply.go", "p.tail.replace(placeholderOf(r))", "", "has the removed event",
	},
	{
		"removals: a deletion leaves dead letters", "broker/internal/copies/index.go", "if o.isDeletion() {", "if false {", "a dead letter has the removed event",
	},
	{
		"removals: a feed keeps an erased event", "broker/internal/feed/feed.go", "2*Tick - Keep", "-100 * Keep", "a read at n4-0 has the removed event",
	},
	{
		"mistakes: a denied access counts as damage", "raftstore/wal/open.go", "case !errors.Is(missing, ErrDamaged):", "case missing == nil:", "unreadable_wal.newest",
	},
	{
		"mistakes: a replica is destroyed without a leader", "cmd/pushd/internal/control/rebuilder.go", "return neverJoined || b.led[group]", "return neverJoined || true", "moved_oldest_part",
	},
	{
		"mistakes: the log frees the records of a damaged group", "raftstore/wal/segment.go", " && len(w.gaps.list) == 0", "", "DamagedEverywhere",
	},
	{
		"syncs: a failed sync is tried again", "protocol/durable/guard.go", "first := g.failure.CompareAndSwap(nil, new(err))", "first := false", "N.seg",
	},
	{
		"syncs: a restart trusts the last frame", "raftstore/wal/replay.go", "_, err = s.file.WriteAt(frame, r.last)", "", "N.wal",
	},
	{
		"syncs: a transfer resumes after bytes that were not stored", "raftstore/bulkfile.go", "errors.Join(err, f.fs.Remove(f.path))", "errors.Join(err)", "fetch",
	},
}

const (
	teethSeeds = 160 // within which each bug must be found; some take about 40, and goroutines make each run differ
	teethStep  = 2   // seeds per run; the search ends with the first run that finds the bug
)

// TestSimulationsFindPlantedBugs builds the package with one bug at a time. That
// takes a minute and more, so it is for make teeth; whether each bug still has its
// place is always looked at.
func TestSimulationsFindPlantedBugs(t *testing.T) {
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			patched := patchSources(t, sourceEdit{bug.file, bug.text, bug.with})
			if os.Getenv("PUSHD_TEETH") == "" {
				return
			}
			test, where := finderOf(bug.name), "."
			if bug.finds == powerCuts {
				test, where = powerCuts, repositoryRoot+"/raftstore"
			}
			dir, program := t.TempDir(), buildPatched(t, where, patched)
			var all []byte
			for seed := 1; seed <= teethSeeds; seed += teethStep {
				cmd := exec.Command(program, "-test.timeout", "5m", "-test.run", test)
				cmd.Dir, cmd.Env = where, append(os.Environ(), fmt.Sprint("PUSHD_SEED=", seed), fmt.Sprint("PUSHD_SEEDS=", teethStep), fmt.Sprint("PUSHD_SERVICE_SEEDS=", teethStep), fmt.Sprint("PUSHD_REMOVAL_SEEDS=", teethStep), "TMPDIR="+dir)
				if strings.HasPrefix(bug.name, "service: ") {
					cmd.Args = append(cmd.Args, "-test.skip", "FaultyDisks")
				}
				if strings.HasPrefix(bug.name, "split: ") {
					cmd.Env = append(cmd.Env, "PUSHD_SPLITS=1")
				}
				if strings.HasPrefix(bug.name, "bursts: ") {
					cmd.Env = append(cmd.Env, "PUSHD_BURSTS=1")
				}
				out, err := cmd.CombinedOutput()
				if err != nil && strings.Contains(string(out), "--- FAIL: "+test) && strings.Contains(string(out), bug.finds) {
					t.Logf("within %d seeds: %s", seed+teethStep-1, firstWrong(string(out)))
					return
				}
				all = append(all, out...)
			}
			t.Errorf("%s did not find it, want %q:\n%s", test, bug.finds, all)
		})
	}
}

const repositoryRoot = "../../../.."

// sourceEdit replaces some text of a file, which stands there once.
type sourceEdit struct{ file, text, with string }

// patchSources returns the edited text of files, by their absolute paths.
func patchSources(t *testing.T, edits ...sourceEdit) map[string]string {
	patched := map[string]string{}
	for _, e := range edits {
		path, err := filepath.Abs(filepath.Join(repositoryRoot, e.file))
		if err != nil {
			t.Fatal(err)
		}
		original, err := os.ReadFile(path)
		text := cmp.Or(patched[path], string(original))
		if n := strings.Count(text, e.text); err != nil || n != 1 {
			t.Fatalf("%s has %q %d times (%v), want once: plant the bug where the code is now", e.file, e.text, n, err)
		}
		patched[path] = strings.Replace(text, e.text, e.with, 1)
	}
	return patched
}

// buildPatched builds the tests of a package with the result of [patchSources], and returns the program's path.
func buildPatched(t *testing.T, pkg string, patched map[string]string) string {
	dir, replace := t.TempDir(), map[string]string{}
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		err := os.WriteFile(path, content, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	for path, text := range patched {
		replace[path] = write(fmt.Sprint(len(replace), ".go"), []byte(text))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "planted.test")
	out, err := exec.Command("go", "test", "-c", "-vet=off", "-o", program, "-overlay", write("overlay.json", overlay), pkg).CombinedOutput()
	if err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return program
}

// finderOf returns the simulation that has to find a bug.
func finderOf(bug string) string {
	switch {
	case strings.HasPrefix(bug, "clock: "):
		return "TestClustersSurviveWrongClocks"
	case strings.HasPrefix(bug, "service: "):
		return "TestServiceSurvives"
	case strings.HasPrefix(bug, "removals: "):
		return "TestRemovalsSurviveWhatHappens"
	case strings.HasPrefix(bug, "mistakes: the log"):
		return "TestOnlyThePartitionThatIsDamagedEverywhereWaits"
	case strings.HasPrefix(bug, "mistakes: "):
		return "TestNoMistakeOnAllNodesLosesAnEvent"
	case strings.HasPrefix(bug, "syncs: "):
		return "TestNoFailedSyncLosesAnEvent"
	case strings.HasPrefix(bug, "disks: "):
		return "TestServiceSurvivesFaultyDisks"
	}
	return "TestClustersSurviveWhatHappensToThem"
}

// firstWrong returns the first thing that an oracle said, or a test.
func firstWrong(out string) string {
	_, said, ok := strings.Cut(out, "WRONG: ")
	if !ok {
		_, said, _ = strings.Cut(out, "_test.go:")
	}
	said, _, _ = strings.Cut(said, "\n")
	return said
}
