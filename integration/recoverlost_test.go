package integration

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestAWebhookContinuesInARecreatedPartition(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 2, append([]string{"--partitions", "1", "--replicas", "1"}, openFlags...)...)
	for _, p := range nodes {
		p.serve()
	}
	survivor, r := nodes[0], newReceiver(t, nil)
	survivor.beginSplit(2)
	survivor.waitSplit(2)
	survivor.wait("the removal of the moved replica", func() error {
		if found := survivor.files("part/*"); len(found) != 1 {
			return fmt.Errorf("got %v", found)
		}
		return nil
	})
	hook := survivor.register(r, `"topics":["t.*"]`)
	for _, p := range nodes {
		p.kill()
	}
	plan, said, code := survivor.recovery("--recreate-lost", "--yes")
	if code != 0 || len(plan.Lost) != 1 {
		t.Fatalf("got %d %+v %q, want one recreated partition", code, plan, said)
	}
	for _, change := range []string{"revocations", "policy changes", "deletions"} {
		if !strings.Contains(said, change) {
			t.Errorf("got %q, want it to say that %s must be repeated", said, change)
		}
	}
	survivor.serve()
	for i := range 10 {
		survivor.store(fmt.Sprint("t.", i), "after")
	}
	got := r.wait("an event of every topic", atLeast(10))
	if !slices.ContainsFunc(got, func(d delivery) bool { return strings.Contains(d.header.Get("Pushd-Gap"), "epoch_changed") }) {
		t.Error("no delivery reports the gap")
	}
	r.drained(survivor, hook.ID)
}

func TestASplitIntoManyPartitionsStatesItsCost(t *testing.T) {
	t.Parallel()
	p := newNode(t, "n1", "--partitions", "1")
	p.run = func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
		return cmd.Start()
	}
	p.serve()
	for _, c := range []struct {
		args  string
		warns bool
	}{{"--to 2 --dry-run", false}, {"--to 64 --dry-run", true}, {"--to 4 --no-wait", true}} {
		_, said, code := pushd(t, nil, strings.Fields("partitions split --server "+p.url("")+" "+c.args)...)
		if code != 0 || strings.Contains(said, "warning") != c.warns || strings.Contains(said, "CPU") != c.warns {
			t.Errorf("%s: got exit code %d and %q, want 0 and a warning: %t", c.args, code, said, c.warns)
		}
	}
}
