//go:build ci

package chaos

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
)

// These tests need only Go, but a tenth of the CPU time that make test may take.

func TestAnAgedClusterLosesNothingInRestarts(t *testing.T) {
	t.Parallel()
	nodes := harness.NewNodes(t, 3, harness.OpenFlags...)
	history := aged.UnpackRelease(t, aged.Releases[len(aged.Releases)-1], nodes)
	harness.ServeAll(nodes)
	traffic := aged.StartTraffic(t, nodes)
	aged.Restart(nodes, history, traffic, 4)
	traffic.WantDelivered()
	history.WantWhole(nodes, harness.NewReceiver(t, nil))
}

func TestAnAgedClusterSplitsOntoANewNode(t *testing.T) {
	t.Parallel()
	nodes := harness.NewNodes(t, 4, harness.OpenFlags...)
	history := aged.UnpackRelease(t, aged.LastWithoutApplications, nodes[:3])
	harness.ServeAll(nodes[:3])
	asked, added := nodes[1], nodes[3]
	usual := added.Args
	added.Args = append(added.Args, "--min-free-mib", "100000000")
	added.Start()
	asked.WaitPrinted("cluster status", "the disk of node n4 is full")
	asked.WantSplitRejected("disk_full", "node n4 has")
	added.Stop()
	asked.WantSplitRejected("conflict", "node n4 is down")
	added.Args = append(usual, "--partitions", "8")
	added.Serve()
	asked.WaitPrinted("cluster status", "healthy", "idle as leaders: n4", "pushctl partitions split --to 6")
	asked.WaitPrinted("partitions split --to 6 --dry-run", "would split 3 partitions into 6, then move 4 replicas", "n4")
	asked.WantUnsplit()

	traffic := aged.StartTraffic(t, nodes)
	out, progress, code := harness.Pushd(t, nil, "partitions", "split", "--to", "6", "--server", asked.URL(""))
	if code != 0 || !strings.Contains(out, "the cluster has 6 partitions") || !strings.Contains(progress, "left to move") {
		t.Fatalf("got exit code %d and %s%s, want progress and 6 partitions", code, progress, out)
	}
	if got := len(added.Files("part/*")); got != 4 {
		t.Errorf("got %d replicas on the new node, want 4", got)
	}
	if got := harness.Printed(t, "cluster", "status", "--server", added.URL("")); strings.Contains(got, "pushctl partitions") {
		t.Errorf("got %s, want no advice after the split", got)
	}
	if !strings.Contains(added.Stderr.String(), "--partitions is ignored") {
		t.Error("the new node did not warn about --partitions")
	}
	traffic.Advance()
	traffic.WantDelivered()
	history.WantWhole(nodes, harness.NewReceiver(t, nil))
}
