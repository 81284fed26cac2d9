package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// TestAStreamOutlivesWhatANodeLacks opens streams as EventSource does, which never
// comes back from any status but 200: at a node that begins to listen, and at one
// whose partitions have lost their quorum.
func TestAStreamOutlivesWhatANodeLacks(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	first := nodes[0].Store("news", "0")

	last := nodes[2]
	last.Kill()
	last.Start()
	starting := last.EventSource("/v1/events?topic=news&after=" + first.Cursor)
	nodes[0].Store("news", "1")
	starting.Want("data: 1")
	last.WaitReady()
	last.WaitReplicas(3)

	nodes[0].Kill()
	nodes[1].Kill()
	last.Wait("all that is missing, and nothing for the start", func() error {
		if err := last.Check("/startupz"); err != nil {
			t.Fatalf("a node that has been ready: %v", err)
		}
		if err := last.Check("/readyz?verbose"); strings.Count(fmt.Sprint(err), "has no leader") < 2 {
			return fmt.Errorf("got %v, want several partitions without a leader", err)
		}
		return nil
	})
	leaderless := last.EventSource("/v1/events?topic=news&after=latest")
	nodes[0].Serve()
	last.Store("news", "2")
	leaderless.Want("data: 2")
	starting.Want("data: 2")
}
