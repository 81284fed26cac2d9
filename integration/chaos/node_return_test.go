package chaos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// wipe ends the node and takes its disk away.
func wipe(p *harness.Process) {
	p.T.Helper()
	p.Kill()
	p.Dir = filepath.Join(p.T.TempDir(), "new")
}

func TestAFounderWithoutItsDiskComesBackToItsCluster(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		restart bool // of the others, after which none of them has seen it
	}{{"within seconds", false}, {"after all were down", true}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			nodes := harness.StartCluster(t, 3)
			nodes[0].Store("kept", "before")
			wipe(nodes[0])
			if c.restart {
				for _, p := range nodes[1:] {
					p.Kill()
				}
				for _, p := range nodes[1:] {
					p.Start()
				}
				nodes[1].WaitReady()
			}
			nodes[0].Args = []string{"--found-after", "20s"} // the machine may be busy; it is called long before
			nodes[0].Start()
			nodes[0].WaitReady()
			nodes[0].Store("kept", "after") // leaders may be moving just now
			for _, p := range nodes {
				waitHolders(p, 3, "n1", "n2", "n3")
			}
			if page := nodes[2].Newest("topic=kept"); len(page.Events) != 2 {
				t.Errorf("at another node: got %d events, want both", len(page.Events))
			}
			nodes[0].Args = nil
			nodes[0].Stop()
			nodes[0].Serve() // by the same command line, now with a disk
		})
	}
}

func TestAFounderThatMadeASecondClusterStopsAndNamesTheWayBack(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("kept", "before")
	wipe(nodes[0])
	nodes[0].Start() // it founds at once, as if its cluster was not to be heard
	<-nodes[0].Exited
	want := "run: pushctl agent join "
	for range 2 {
		said := nodes[0].Stderr.String()
		_, member, ok := strings.Cut(said, want)
		if !ok || !strings.HasPrefix(member, nodes[1].Gossip) && !strings.HasPrefix(member, nodes[2].Gossip) {
			t.Fatalf("got %q, want %q and a member's address", said, want)
		}
		nodes[0].Start() // now it remembers
		<-nodes[0].Exited
	}
	if _, err := os.Stat(filepath.Join(nodes[0].Dir, "wal")); err != nil {
		t.Errorf("what the second cluster took: %v, want it kept", err)
	}
	nodes[0].Dir = t.TempDir()
	nodes[0].Args = []string{"join", nodes[1].Gossip}
	nodes[0].Serve()
	waitHolders(nodes[0], 3, "n1", "n2", "n3")
	if page := nodes[0].Newest("topic=kept"); len(page.Events) != 1 {
		t.Errorf("got %d events, want the one", len(page.Events))
	}
}

func TestANodeThatLostItsDiskComesBackByTheSameCommand(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("kept", "before")
	wipe(nodes[1])
	nodes[1].Serve()
	waitHolders(nodes[2], 3, "n1", "n2", "n3")
	if page := nodes[1].Newest("topic=kept"); len(page.Events) != 1 {
		t.Errorf("got %d events, want the one", len(page.Events))
	}
	nodes[2].Wait("nothing left of its former self", func() error {
		s, err := nodes[2].Status()
		if err != nil || len(s.Nodes) != 3 {
			return fmt.Errorf("nodes %+v (%v)", s.Nodes, err)
		}
		return nil
	})
}

// TestAnEdgeNodeComesBackWithNothingAndIsForgottenSoon restarts one as a container
// is: with an empty folder, and at another address.
func TestAnEdgeNodeComesBackWithNothingAndIsForgottenSoon(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, "--replace-after", "1s") // edge nodes are not waited for longer than others
	join := []string{"join", nodes[1].Gossip, "--role", "edge"}
	harness.StartNode(t, "e1", join...).Kill()
	edge := harness.StartNode(t, "e1", join...)
	nodes[2].WaitState("e1", "alive")
	edge.Store("by.edge", "x")
	edge.Stop()
	for _, p := range nodes {
		p.WaitState("e1", "")
	}
	harness.MustRun(t, "cluster", "wait", "--server", nodes[2].URL("")) // all is well without it
	edge.Serve()                                                        // it still has its folder
	nodes[2].WaitState("e1", "alive")
}
