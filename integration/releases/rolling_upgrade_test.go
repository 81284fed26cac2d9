package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/internal/harness"
)

// TestARollingUpgradeUnderLoadLosesNothingAndRepeatsNothing takes three nodes,
// one by one, from a release to the next, while publishers and readers go on.
func TestARollingUpgradeUnderLoadLosesNothingAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	speaking := func(oldest, newest uint8) *node.Config {
		return &node.Config{Protocols: [2]uint8{oldest, newest}, Version: fmt.Sprint("release-", newest)}
	}
	nodes := harness.NewNodes(t, 3)
	for _, p := range nodes {
		p.Config = speaking(1, 1)
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	harness.RollUnderLoad(t, nodes, nodes, func(step int, p *harness.Process) {
		p.Config = speaking(1, 2)
		p.Serve()
		p.WaitReplicas(3)
		if said := p.Stderr.String(); step < 2 && strings.Contains(said, "protocol between nodes changed") {
			t.Errorf("%s speaks the new version while %s does not understand it:\n%s", p.Name, nodes[2].Name, said)
		}
		if step == 2 {
			nodes[0].WaitSaid(`"protocol between nodes changed","from":1,"to":2`)
			nodes[1].WaitSaid(`"protocol between nodes changed","from":1,"to":2`)
		}
	})

	far := harness.NewNode(t, "n4", "join", nodes[0].Gossip)
	far.Config = speaking(3, 4)
	far.Start()
	far.WantExit("upgrade through an intermediate release")
	far.Config = speaking(1, 2)
	far.Serve()
}
