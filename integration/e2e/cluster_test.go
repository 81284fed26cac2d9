package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestAClusterGrowsFromOneNodeToThreeByItself(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	first := harness.StartNode(t, "n1")
	var cursors []string
	for i := range 40 {
		cursors = append(cursors, first.Store(fmt.Sprint("before.", i%10), fmt.Sprint(i)).Cursor)
	}
	nodes := []*harness.Process{first, harness.StartNode(t, "n2", "join", first.Gossip), harness.StartNode(t, "n3", "join", first.Gossip)}
	for _, p := range nodes {
		p.WaitReplicas(3)
		if page := p.Newest("topic=before.**&limit=1000"); len(page.Events) != 40 {
			t.Errorf("%s: got %d of the 40 events from before it joined", p.Name, len(page.Events))
		}
		for i, cursor := range cursors[:10] {
			page := p.Page(fmt.Sprintf("topic=before.%d&after=%s", i, cursor))
			if len(page.Events) != 3 {
				t.Errorf("%s: after the first event of before.%d: got %d events, want 3", p.Name, i, len(page.Events))
			}
		}
	}
	// The replicas are whole: any two of them go on without the founder.
	first.Kill()
	for _, p := range nodes[1:] {
		p.Store("after", p.Name)
		if page := p.Page("topic=before.**&limit=1000"); len(page.Events) != 40 {
			t.Errorf("%s without the founder: got %d events, want 40", p.Name, len(page.Events))
		}
	}
	first.Serve() // by the same command line, which names no other node
	first.WaitReplicas(3)
	if page := first.Newest("topic=after"); len(page.Events) != 2 {
		t.Errorf("the founder come back: got %d of the 2 events from while it was away", len(page.Events))
	}
}

func TestAStoppedNodeHandsOverAndStaysAMember(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("stay", "1")
	victim := harness.LeaderOf(t, nodes, "stay")
	other := harness.Another(nodes, victim)
	victim.Stop()
	began := time.Now()
	if status, p := other.Publish("stay", "2", "Pushd-Event-Id", "2"); status > 201 || p.Offset != 2 {
		t.Errorf("publish after a planned stop: got %d and offset %d, want 201 and 2", status, p.Offset)
	}
	t.Logf("acknowledged %v after the planned stop", time.Since(began).Round(time.Millisecond))
	if s, err := other.Status(); err != nil || len(s.Nodes) != 3 {
		t.Errorf("nodes after one stopped: got %d, %v, want 3", len(s.Nodes), err)
	}
	victim.Serve()
}

func TestANodeThatMayNotJoinSaysWhy(t *testing.T) {
	t.Parallel()
	founder, other := harness.StartNode(t, "n1"), harness.StartNode(t, "elsewhere")
	for _, c := range []struct {
		why  string
		node *harness.Process
		want []string
	}{
		{"name taken", harness.NewNode(t, "n1", "join", founder.Gossip), []string{"n1", founder.Gossip, "--node-name"}},
		{"data of another cluster", withDataOf(harness.NewNode(t, "n2", "join", founder.Gossip), other), []string{"another cluster", "--data-dir"}},
		{"data directory in use", withDir(harness.NewNode(t, "n3"), founder.Dir), []string{founder.Dir, "in use", "--data-dir"}},
		{"client port in use", harness.WithClient(harness.NewNode(t, "n4"), founder.Client), []string{founder.Client, "in use", "--client-addr"}},
		{"gossip port in use", harness.WithGossip(harness.NewNode(t, "n5"), founder.Gossip), []string{founder.Gossip, "in use", "--gossip-addr"}},
	} {
		t.Log(c.why)
		c.node.Start()
		c.node.WantExit(c.want...)
	}
	founder.Store("unharmed", "x")
}

func withDataOf(p, other *harness.Process) *harness.Process {
	other.Stop()
	return withDir(p, other.Dir)
}

func withDir(p *harness.Process, dir string) *harness.Process {
	p.Dir = dir
	return p
}

// TestANodeThatReturnsRefusesNoPublish publishes as soon as the node accepts connections. Many proxies do so, too.
func TestANodeThatReturnsRefusesNoPublish(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	for range 3 {
		nodes[1].Kill()
		nodes[1].Start()
		nodes[1].Wait("a connection", func() error {
			status, answer, err := nodes[1].Post(t.Context(), "a", "hi")
			if err == nil && status >= 300 {
				t.Fatalf("the first answer is %d: %s", status, answer)
			}
			return err
		})
	}
}
