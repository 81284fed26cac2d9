package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestAWebhookContinuesInARecreatedPartition(t *testing.T) {
	t.Parallel()
	nodes := harness.NewNodes(t, 2, append([]string{"--partitions", "1", "--replicas", "1"}, harness.OpenFlags...)...)
	for _, p := range nodes {
		p.Serve()
	}
	survivor, r := nodes[0], harness.NewReceiver(t, nil)
	survivor.BeginSplit(2)
	survivor.WaitSplit(2)
	survivor.Wait("the removal of the moved replica", func() error {
		if found := survivor.Files("part/*"); len(found) != 1 {
			return fmt.Errorf("got %v", found)
		}
		return nil
	})
	hook := survivor.Register(r, `"topics":["t.*"]`)
	for _, p := range nodes {
		p.Kill()
	}
	plan, said, code := runRecovery(survivor, "--recreate-lost", "--yes")
	if code != 0 || len(plan.Lost) != 1 {
		t.Fatalf("got %d %+v %q, want one recreated partition", code, plan, said)
	}
	for _, change := range []string{"revocations", "policy changes", "deletions"} {
		if !strings.Contains(said, change) {
			t.Errorf("got %q, want it to say that %s must be repeated", said, change)
		}
	}
	survivor.Serve()
	for i := range 10 {
		survivor.Store(fmt.Sprint("t.", i), "after")
	}
	got := r.Wait("an event of every topic", harness.AtLeast(10))
	if !slices.ContainsFunc(got, func(d harness.Delivery) bool { return strings.Contains(d.Header.Get("Pushd-Gap"), "epoch_changed") }) {
		t.Error("no delivery reports the gap")
	}
	r.Drained(survivor, hook.ID)
}

func TestASplitIntoManyPartitionsStatesItsCost(t *testing.T) {
	t.Parallel()
	p := harness.NewNode(t, "n1", "--partitions", "1")
	p.Run = func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
		return cmd.Start()
	}
	p.Serve()
	for _, c := range []struct {
		args  string
		warns bool
	}{{"--to 2 --dry-run", false}, {"--to 64 --dry-run", true}, {"--to 4 --no-wait", true}} {
		_, said, code := harness.Pushd(t, nil, strings.Fields("partitions split --server "+p.URL("")+" "+c.args)...)
		if code != 0 || strings.Contains(said, "warning") != c.warns || strings.Contains(said, "CPU") != c.warns {
			t.Errorf("%s: got exit code %d and %q, want 0 and a warning: %t", c.args, code, said, c.warns)
		}
	}
}
