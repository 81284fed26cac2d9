package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// wantExitForLostData waits for the exit of a node whose data was just removed.
func wantExitForLostData(t *testing.T, p *harness.Process) {
	t.Helper()
	watch := harness.StartWatch()
	select {
	case <-p.Exited:
	case <-time.After(harness.ReadyWithin):
		t.Fatalf("%s still runs", p.Name)
	}
	watch.WantWithin(t, 5*time.Second, "the node exited")
	_, cause, _ := strings.Cut(p.Stderr.String(), "\npushctl: ")
	if code := p.Cmd.ProcessState.ExitCode(); code != 8 || !strings.Contains(cause, p.Dir) || !strings.Contains(cause, "while the node was running") {
		t.Errorf("got exit code %d and %q, want 8 and the path that was lost", code, cause)
	}
}

func TestANodeStopsWhenItsDataIsDeleted(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(dir string) error{
		"the directory": os.RemoveAll,
		"only the log":  func(dir string) error { return os.RemoveAll(filepath.Join(dir, "wal")) },
		"replaced by a copy": func(dir string) error {
			aside := filepath.Join(filepath.Dir(dir), "aside")
			return errors.Join(os.Rename(dir, aside), os.CopyFS(dir, os.DirFS(aside)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := harness.StartNode(t, "n1")
			p.Store("a", "one")
			if err := remove(p.Dir); err != nil {
				t.Log(err) // the node was creating or renaming a file there
			}
			wantExitForLostData(t, p)
		})
	}
}

func TestOnlyTheNodeThatLostItsEventsStops(t *testing.T) {
	t.Parallel()
	linked := harness.NewNode(t, "linked")
	target := linked.Dir
	linked.Dir = filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(target, linked.Dir); err != nil {
		t.Fatal(err)
	}
	linked.Serve()
	edge := harness.StartNode(t, "edge", "--role", "edge", "--join", linked.Gossip)
	edge.Store("a", "one")
	lost := harness.StartNode(t, "lost")
	// The last node is the test's clock: when it has noticed, the others have had as long.
	for _, p := range []*harness.Process{edge, lost} {
		if err := os.Remove(filepath.Join(p.Dir, "node.json")); err != nil {
			t.Fatal(err)
		}
	}
	wantExitForLostData(t, lost)
	edge.Store("a", "two")
	wantCleanStop(t, edge)
	wantCleanStop(t, linked)
}

func TestTheDataOfANodeThatHasLeftMayBeMovedDuringItsDrain(t *testing.T) {
	t.Parallel()
	first := harness.StartNode(t, "n1")
	leaving := harness.StartNode(t, "n2", "--join", first.Gossip)
	// A load balancer's checks make the node give notice, so that the drain outlasts a look at the directory.
	for range 3 {
		time.Sleep(1100 * time.Millisecond)
		leaving.WaitReady()
	}
	harness.MustRun(t, "cluster", "rm", "n2", "--server", first.URL(""))
	leaving.WaitSaid("move that directory away")
	if err := os.Rename(leaving.Dir, filepath.Join(t.TempDir(), "aside")); err != nil {
		t.Fatal(err)
	}
	select {
	case <-leaving.Exited:
	case <-time.After(harness.ReadyWithin):
		t.Fatal("the node still runs")
	}
	if code := leaving.Cmd.ProcessState.ExitCode(); code != 0 {
		t.Errorf("got exit code %d, want 0", code)
	}
}

func TestANodeWhoseDataWasDeletedIsRefilledAfterARestart(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	lost := nodes[2]
	lost.Store("a", "one")
	// Otherwise the write of that copy would notice the loss first.
	lost.WaitFor("its copy of the event", func() bool { return len(lost.Files("part/p*/*.seg")) > 0 })
	_ = os.RemoveAll(lost.Dir) // fails if the node creates a file meanwhile
	wantExitForLostData(t, lost)
	nodes[0].Store("a", "two")
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	lost.Serve()
	nodes[0].WaitWhole(3)
	if got := lost.Everything("a"); len(got) != 2 {
		t.Errorf("got %d events, want 2", len(got))
	}
}
