//go:build ci

package clients

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

func TestTheConsoleShowsIdleNodesAndASplit(t *testing.T) {
	t.Parallel()
	b := browser.Start(t)
	nodes := harness.NewNodes(t, 2, "--partitions", "1", "--replicas", "1")
	for _, p := range nodes {
		p.Serve()
	}
	u := openConsole(t, b, nodes[0], nodes[1])
	u.sees("n2 alive")
	u.visits("cluster", "idle as leaders: n2", "pushctl partitions split --to 2")
	nodes[0].BeginSplit(4)
	u.sees("Split in progress", "left to move")
}
