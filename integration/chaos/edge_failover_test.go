package chaos

import (
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// TestAnEdgeNodeFeedsItsReadersOverTheDeathOfALeader reads at a node without
// replicas over every transport, and registers a webhook there, while the node
// that its feeds come from is killed and comes back.
func TestAnEdgeNodeFeedsItsReadersOverTheDeathOfALeader(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	edge := harness.StartNode(t, "edge", append([]string{"join", nodes[0].Gossip, "--role", "edge"}, harness.OpenFlags...)...)
	endpoint := harness.NewReceiver(t, nil)
	hook := edge.Register(endpoint, `"topics":["load.*"]`)
	load := harness.StartLoad(t, nodes, 4)
	readers := harness.NewTally(t)
	for _, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll, client.WebSocket, client.SSE} {
		readers.Follow([]*harness.Process{edge}, 0, via, "load.*")
	}
	load.WaitFor(100)
	for _, topic := range []string{"load.0", "load.1"} {
		leader := harness.LeaderOf(t, nodes, topic)
		leader.Kill()
		load.WaitFor(load.Acked.Load() + 100)
		leader.Serve()
		leader.WaitReplicas(3)
	}
	load.WaitFor(load.Acked.Load() + 100)
	published := load.Stop()
	readers.Want(published)
	endpoint.WantAll(edge, hook.ID, published, 2*harness.Partitions*harness.SettledWindow, false)
	t.Logf("%d events published, slowest publish %v", harness.Total(published), load.Worst.Round(time.Millisecond))
}
