package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/recovery"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// runRecovery runs `pushctl cluster raft recover` on a stopped node's data.
func runRecovery(p *harness.Process, args ...string) (plan recovery.Plan, said string, code int) {
	p.T.Helper()
	out, said, code := harness.Pushd(p.T, nil, append([]string{"cluster", "raft", "recover", "--data-dir", p.Dir, "-o", "json"}, args...)...)
	if out != "" {
		if err := json.Unmarshal([]byte(out), &plan); err != nil {
			p.T.Fatalf("%v in %q", err, out)
		}
	}
	return plan, said, code
}

func TestTheLastOfThreeNodesIsRecoveredAndReplicasGrowAgain(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	survivor, gone, old := nodes[0], nodes[1], nodes[2]
	for i := range 16 {
		nodes[i%3].Store(fmt.Sprint("rec.", i), "before")
	}
	survivor.Wait("all events", func() error {
		if n := len(survivor.Everything("rec.*")); n != 16 {
			return fmt.Errorf("%d events", n)
		}
		return nil
	})
	seen := survivor.Page("topic=rec.3&after=earliest")
	gone.Kill()
	old.Kill()
	if err := os.RemoveAll(gone.Dir); err != nil {
		t.Fatal(err)
	}
	if _, said, code := runRecovery(survivor, "--yes"); code != 1 || !strings.Contains(said, "in use") {
		t.Errorf("of a running node: got %d %q, want a refusal", code, said)
	}
	survivor.Kill()
	if plan, said, code := runRecovery(survivor); code != 0 || len(plan.GivenUp) != 2 || !strings.Contains(said, "nothing was changed") {
		t.Errorf("without --yes: got %d %+v %q, want a plan that gives up two nodes", code, plan, said)
	}
	plan, said, code := runRecovery(survivor, "--yes")
	if code != 0 || len(plan.Lost) > 0 || !strings.Contains(said, "are missing") {
		t.Fatalf("got %d %+v %q, want a recovery that says what may be missing", code, plan, said)
	}
	if _, err := os.Stat(filepath.Join(survivor.Dir, "recovery-1.json")); err != nil {
		t.Error(err)
	}
	survivor.Serve()
	survivor.WaitReplicas(1)

	after := survivor.Store("rec.3", "after")
	if after.Offset != 2 || after.Epoch == seen.Events[0].Epoch {
		t.Errorf("got %+v, want offset 2 in another epoch than %d", after, seen.Events[0].Epoch)
	}
	page := survivor.Page("topic=rec.3&after=" + seen.Cursor)
	if len(page.Gaps) != 1 || page.Gaps[0].Reason != protocol.GapEpochChanged || len(page.Events) != 1 {
		t.Errorf("from before the recovery: got %+v, want a gap and the one event", page)
	}
	// A node that was given up is refused with its old data, and may come as a new one.
	old.Args = []string{"join", survivor.Gossip}
	old.Start()
	old.WantExit("Move its --data-dir away and rejoin")
	for _, name := range []string{"n2", "n3"} {
		harness.StartNode(t, name, "join", survivor.Gossip)
	}
	survivor.WaitWhole(3)
	if n := len(survivor.Everything("rec.*")); n != 17 {
		t.Errorf("got %d events, want 17", n)
	}
}

func TestTwoOfFiveNodesAreRecoveredTogetherEachWithWhatItHasMostOf(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 5)
	for i := range 32 {
		nodes[i%5].Store(fmt.Sprint("rec.", i), "before")
	}
	lost, survivors := append(nodes[:1:1], nodes[3:]...), nodes[1:3] // what the survivors are to join is lost
	for _, p := range nodes {
		p.Kill()
	}
	for _, p := range lost {
		if err := os.RemoveAll(p.Dir); err != nil {
			t.Fatal(err)
		}
	}
	var has []string
	for _, p := range survivors {
		out, said, code := harness.Pushd(t, nil, "cluster", "raft", "inspect", "--data-dir", p.Dir, "-o", "json")
		if code != 0 {
			t.Fatalf("inspect: got %d %q", code, said)
		}
		path := filepath.Join(t.TempDir(), p.Name+".json")
		if err := os.WriteFile(path, []byte(out), 0o600); err != nil {
			t.Fatal(err)
		}
		has = append(has, "--survivor", path)
	}
	kept, plans := 0, []recovery.Plan{}
	for _, p := range survivors {
		plan, said, code := runRecovery(p, append(has, "--yes", "--recreate-lost")...)
		if code != 0 {
			t.Fatalf("recover %s: got %d %q", p.Name, code, said)
		}
		plans = append(plans, plan)
	}
	if plans[0].ClusterID != plans[1].ClusterID || len(plans[0].Survivors) != 2 {
		t.Fatalf("got the plans %+v and %+v, want the same for both", plans[0], plans[1])
	}
	for _, part := range plans[0].Partitions {
		if !part.Lost {
			kept++
		}
	}
	for _, p := range survivors {
		p.Start()
	}
	for _, p := range survivors {
		p.WaitReady()
		p.WaitReplicas(2)
		for i := range 32 {
			p.Store(fmt.Sprint("rec.", i), "after")
		}
	}
	if n := len(survivors[0].Everything("rec.*")); n < 64+kept || n > 96 {
		t.Errorf("got %d events, want the 64 new ones and those of %d partitions", n, kept)
	}
	t.Logf("%d of %d partitions survived", kept, len(plans[0].Partitions))
}
