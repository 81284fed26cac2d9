package chaos

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// waitHolders waits until each partition has a leader and its voters are
// exactly on these nodes, or on as many of them as are wanted.
func waitHolders(p *harness.Process, voters int, nodes ...string) {
	p.T.Helper()
	p.Wait(fmt.Sprint(voters, " voters on ", nodes), func() error {
		s, err := p.Status()
		if err != nil {
			return err
		}
		for _, part := range s.Partitions {
			for _, r := range part.Replicas {
				if !r.Voter || !slices.Contains(nodes, r.Node) {
					return fmt.Errorf("partition %d has the replicas %+v", part.ID, part.Replicas)
				}
			}
			if len(part.Replicas) != voters || part.Leader == "" {
				return fmt.Errorf("partition %d has the leader %q and the replicas %+v", part.ID, part.Leader, part.Replicas)
			}
		}
		return nil
	})
}

func TestANodeThatStaysAwayIsReplacedAndKeepsItsDataForItsReturn(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 4, "--replace-after", "2s")
	first, lost := nodes[0], nodes[2]
	waitHolders(first, 3, "n1", "n2", "n3")
	for i := range 16 {
		first.Store(fmt.Sprint("stay.", i), "x")
	}
	lost.Kill()
	first.WaitState("n3", "dead")
	waitHolders(first, 3, "n1", "n2", "n4")
	if page := nodes[3].Newest("topic=stay.*&limit=1000"); len(page.Events) != 16 {
		t.Errorf("at the node that replaced it: got %d events, want 16", len(page.Events))
	}
	lost.Serve()
	lost.Wait("dropping what others hold now", func() error {
		s, err := lost.Status()
		if removed := strings.Count(lost.Stderr.String(), "replica removed from this node"); err == nil && removed != len(s.Partitions) {
			err = fmt.Errorf("%d of %d replicas removed", removed, len(s.Partitions))
		}
		return err
	})
	if page := lost.Newest("topic=stay.*&limit=1000"); len(page.Events) != 16 {
		t.Errorf("at the node that came back: got %d events, want 16", len(page.Events))
	}
}

func TestANodeThatLeavesGivesItsReplicasAwayAndFreesItsName(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("leave.it", "x")
	// The founder goes: it leads the catalog, and holds a replica of everything.
	harness.MustRun(t, "agent", "leave", "--server", nodes[0].URL(""))
	<-nodes[0].Exited
	if code := nodes[0].Cmd.ProcessState.ExitCode(); code != 0 {
		t.Errorf("the node that left: got exit code %d, want 0:\n%s", code, nodes[0].Stderr)
	}
	waitHolders(nodes[1], 2, "n2", "n3")
	nodes[1].WaitState("n1", "")
	if page := nodes[2].Newest("topic=leave.it"); len(page.Events) != 1 {
		t.Errorf("got %d events, want the one", len(page.Events))
	}
	nodes[0].Start() // with the old data
	nodes[0].WantExit("removed from cluster")
	harness.StartNode(t, "n1", "join", nodes[1].Gossip)
	waitHolders(nodes[1], 3, "n1", "n2", "n3")
}

func TestADeadNodeIsRemovedAndToldWhenItComesBack(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 4)
	victim := nodes[1]
	if _, errs, code := harness.Pushd(t, nil, "cluster", "force-leave", "n2", "--server", nodes[0].URL("")); code != 1 || !strings.Contains(errs, "n2 is up") {
		t.Errorf("force-leave of a living node: got exit code %d: %s, want a refusal", code, errs)
	}
	victim.Kill()
	nodes[0].WaitState("n2", "dead")
	harness.MustRun(t, "cluster", "rm", "n2", "--server", nodes[2].URL(""))
	for _, p := range []*harness.Process{nodes[0], nodes[3]} { // scripts go on with `cluster wait`, perhaps at another node
		s, err := p.Status()
		if i := slices.IndexFunc(s.Nodes, func(n protocol.NodeStatus) bool { return n.Name == "n2" }); err != nil || i >= 0 && !s.Nodes[i].Leaving {
			t.Errorf("right after n2 was removed, %s says %+v, %v; want it gone or leaving", p.Name, s.Nodes, err)
		}
	}
	waitHolders(nodes[0], 3, "n1", "n3", "n4")
	nodes[0].WaitState("n2", "")
	victim.Start()
	<-victim.Exited // with code 0 if it was ready before it was told
	if said := victim.Stderr.String(); !strings.Contains(said, "move that directory away") {
		t.Errorf("the removed node come back: got %q, want it told what to do", said)
	}
}

func TestACopyOfADataDirectoryLeavesTheOriginalAlone(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	original := nodes[2]
	copied := harness.NewNode(t, original.Name, original.Args...)
	original.Wait("a copy", func() error { // the node may rename a file meanwhile
		return cmp.Or(os.RemoveAll(copied.Dir), os.CopyFS(copied.Dir, os.DirFS(original.Dir)))
	})
	copied.Start()
	copied.WantExit("another process runs with this node's id", original.Gossip, "--data-dir")
	for _, p := range nodes {
		p.WaitState(original.Name, "alive")
		p.WaitReady()
	}
}

func TestClusterStatusSaysHowManyNodesMayBeLostAndNamesTheMissing(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 2)
	status := func(p *harness.Process) string {
		out, _, _ := harness.Pushd(t, nil, "cluster", "status", "--server", p.URL(""))
		return out
	}
	waitStatus := func(p *harness.Process, want string) {
		t.Helper()
		p.Wait(want, func() error {
			if out := status(p); !strings.HasPrefix(out, want) {
				return fmt.Errorf("got %q", out)
			}
			return nil
		})
	}
	waitStatus(nodes[1], "healthy: 2 of 2 nodes up, failure tolerance 0 (needs 3 nodes), ")
	nodes = append(nodes, harness.StartNode(t, "n3", "join", nodes[1].Gossip))
	waitStatus(nodes[2], "healthy: 3 of 3 nodes up, failure tolerance 1, ")
	for _, p := range nodes {
		p.Kill()
	}
	nodes[2].Start() // alone, it has only its disk to know the others by
	nodes[2].Wait("an answer", func() error {
		s, err := nodes[2].Status()
		if err == nil && len(s.Meta.Replicas) < 3 {
			err = fmt.Errorf("%+v", s)
		}
		return err
	})
	out := status(nodes[2])
	if !strings.Contains(out, "node n1 is down") || !strings.Contains(out, "the catalog has no leader; a majority of n1, n2, n3") {
		t.Errorf("alone: got %q, want the others' names", out)
	}
}
