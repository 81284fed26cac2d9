package e2e

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

func TestEphemeralBurstsCrossNodesWholeAndInOrder(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	harness.WantEphemeralBurst(t, nodes[0], nodes[1], 500, 1, client.SSE)
	harness.WantEphemeralBurst(t, nodes[0], nodes[1], 5, 1000, client.SSE, client.SSE, client.WebSocket, client.WebSocket)
}
