package integration

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// status is the cluster as this node sees it.
func (p *process) status() (s protocol.ClusterStatus, err error) {
	err = p.getJSON("/v1/cluster", &s)
	return s, err
}

// waitHolders waits until each partition has a leader and its voters are
// exactly on these nodes, or on as many of them as are wanted.
func (p *process) waitHolders(voters int, nodes ...string) {
	p.t.Helper()
	p.wait(fmt.Sprint(voters, " voters on ", nodes), func() error {
		s, err := p.status()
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

// waitState waits until a node is in a state, "" for not there at all.
func (p *process) waitState(node, state string) {
	p.t.Helper()
	p.wait(node+" being "+state, func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		got := ""
		for _, n := range s.Nodes {
			if n.Name == node {
				got = n.State
			}
		}
		if got != state {
			return fmt.Errorf("%s is %q", node, got)
		}
		return nil
	})
}

func TestANodeThatStaysAwayIsReplacedAndKeepsItsDataForItsReturn(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 4, "--replace-after", "2s")
	first, lost := nodes[0], nodes[2]
	first.waitHolders(3, "n1", "n2", "n3")
	for i := range 16 {
		first.store(fmt.Sprint("stay.", i), "x")
	}
	lost.kill()
	first.waitState("n3", "dead")
	first.waitHolders(3, "n1", "n2", "n4")
	if page := nodes[3].newest("topic=stay.*&limit=1000"); len(page.Events) != 16 {
		t.Errorf("at the node that replaced it: got %d events, want 16", len(page.Events))
	}
	lost.serve()
	lost.wait("dropping what others hold now", func() error {
		s, err := lost.status()
		if removed := strings.Count(lost.stderr.String(), "replica removed from this node"); err == nil && removed != len(s.Partitions) {
			err = fmt.Errorf("%d of %d replicas removed", removed, len(s.Partitions))
		}
		return err
	})
	if page := lost.newest("topic=stay.*&limit=1000"); len(page.Events) != 16 {
		t.Errorf("at the node that came back: got %d events, want 16", len(page.Events))
	}
}

func TestANodeThatLeavesGivesItsReplicasAwayAndFreesItsName(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	nodes[0].store("leave.it", "x")
	// The founder goes: it leads the catalog, and holds a replica of everything.
	mustRun(t, "agent", "leave", "--server", nodes[0].url(""))
	<-nodes[0].exited
	if code := nodes[0].cmd.ProcessState.ExitCode(); code != 0 {
		t.Errorf("the node that left: got exit code %d, want 0:\n%s", code, nodes[0].stderr)
	}
	nodes[1].waitHolders(2, "n2", "n3")
	nodes[1].waitState("n1", "")
	if page := nodes[2].newest("topic=leave.it"); len(page.Events) != 1 {
		t.Errorf("got %d events, want the one", len(page.Events))
	}
	nodes[0].start() // with the old data
	nodes[0].wantExit("removed from cluster")
	startNode(t, "n1", "join", nodes[1].gossip)
	nodes[1].waitHolders(3, "n1", "n2", "n3")
}

func TestADeadNodeIsRemovedAndToldWhenItComesBack(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 4)
	victim := nodes[1]
	if _, errs, code := pushd(t, nil, "cluster", "force-leave", "n2", "--server", nodes[0].url("")); code != 1 || !strings.Contains(errs, "n2 is up") {
		t.Errorf("force-leave of a living node: got exit code %d: %s, want a refusal", code, errs)
	}
	victim.kill()
	nodes[0].waitState("n2", "dead")
	mustRun(t, "cluster", "rm", "n2", "--server", nodes[2].url(""))
	for _, p := range []*process{nodes[0], nodes[3]} { // scripts go on with `cluster wait`, perhaps at another node
		s, err := p.status()
		if i := slices.IndexFunc(s.Nodes, func(n protocol.NodeStatus) bool { return n.Name == "n2" }); err != nil || i >= 0 && !s.Nodes[i].Leaving {
			t.Errorf("right after n2 was removed, %s says %+v, %v; want it gone or leaving", p.name, s.Nodes, err)
		}
	}
	nodes[0].waitHolders(3, "n1", "n3", "n4")
	nodes[0].waitState("n2", "")
	victim.start()
	<-victim.exited // with code 0 if it was ready before it was told
	if said := victim.stderr.String(); !strings.Contains(said, "move that directory away") {
		t.Errorf("the removed node come back: got %q, want it told what to do", said)
	}
}

func TestACopyOfADataDirectoryLeavesTheOriginalAlone(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	original := nodes[2]
	copied := newNode(t, original.name, original.args...)
	original.wait("a copy", func() error { // the node may rename a file meanwhile
		return cmp.Or(os.RemoveAll(copied.dir), os.CopyFS(copied.dir, os.DirFS(original.dir)))
	})
	copied.start()
	copied.wantExit("another process runs with this node's id", original.gossip, "--data-dir")
	for _, p := range nodes {
		p.waitState(original.name, "alive")
		p.waitReady()
	}
}

func TestClusterStatusSaysHowManyNodesMayBeLostAndNamesTheMissing(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	status := func(p *process) string {
		out, _, _ := pushd(t, nil, "cluster", "status", "--server", p.url(""))
		return out
	}
	waitStatus := func(p *process, want string) {
		t.Helper()
		p.wait(want, func() error {
			if out := status(p); !strings.HasPrefix(out, want) {
				return fmt.Errorf("got %q", out)
			}
			return nil
		})
	}
	waitStatus(nodes[1], "healthy: 2 of 2 nodes up, failure tolerance 0 (needs 3 nodes), ")
	nodes = append(nodes, startNode(t, "n3", "join", nodes[1].gossip))
	waitStatus(nodes[2], "healthy: 3 of 3 nodes up, failure tolerance 1, ")
	for _, p := range nodes {
		p.kill()
	}
	nodes[2].start() // alone, it has only its disk to know the others by
	nodes[2].wait("an answer", func() error {
		s, err := nodes[2].status()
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
