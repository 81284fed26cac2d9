//go:build release

package releases

import (
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

func TestThreeNodesAndAnEdgeAreUpgradedUnderLoadAndOneGoesBackMidway(t *testing.T) {
	release, nodes := aged.BuildCommit(t, aged.Latest()), harness.NewNodes(t, 4, harness.OpenFlags...)
	edge := nodes[3]
	edge.Args = append(edge.Args, "--role", "edge")
	for _, p := range nodes {
		p.Program = release
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	const rollback = 3
	steps := []*harness.Process{nodes[0], edge, nodes[1], nodes[0], nodes[2], nodes[0]}
	harness.RollUnderLoad(t, nodes, steps, func(step int, p *harness.Process) {
		p.Program = harness.Binary
		if step == rollback {
			p.Program = release
		}
		harness.ServeAll([]*harness.Process{p})
		p.WaitWhole(3)
		if step == rollback {
			for _, from := range []*harness.Process{p, edge} {
				from.WaitState(p.Name, "alive") // ephemeral events skip a node whose return is not gossiped yet
			}
			harness.WantEphemeralBurst(t, edge, p, 3, 20, client.SSE)
		}
	})
	harness.WaitUpgraded(t, nodes)

	late := harness.NewNode(t, "late", "join", nodes[0].Gossip)
	late.Program = release
	late.Start()
	late.WantExit("too far apart")
	wantNoRollback(nodes, release)
}

func TestBesideAnOlderReleaseANodeExitsAndItsOldBinaryStartsAgain(t *testing.T) {
	nodes := aged.StartRelease(t, aged.Releases[slices.Index(aged.Releases, aged.Latest())-1], "")
	p, release := nodes[1], nodes[1].Program
	stored := p.Store("a", "before")
	p.Stop()
	p.Program = harness.Binary
	p.Start()
	p.WantExit("too far apart", "stop all nodes first")

	p.Program = release
	harness.ServeAll(nodes[1:2])
	if next := p.Store("a", "after"); next.Offset != stored.Offset+1 {
		t.Errorf("got the offset %d, want %d", next.Offset, stored.Offset+1)
	}
	upgradeStopped(nodes)
	if got := p.Everything("a"); len(got) != 2 {
		t.Errorf("got %d events after the upgrade, want 2", len(got))
	}
}
