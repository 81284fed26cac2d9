//go:build ci

package deploy

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func killAll(nodes []*harness.Process) {
	for _, p := range nodes {
		p.Kill()
	}
}

func TestAlertsTellALossOfEdgeNodesFromAnOutage(t *testing.T) {
	t.Parallel()
	storage := harness.StartCluster(t, 3, "--partitions", "1")
	var edges []*harness.Process
	for i := range 4 {
		edges = append(edges, harness.StartNode(t, fmt.Sprint("e", i), "join", storage[0].Gossip, "--role", "edge"))
	}
	m := newMonitor(t, slices.Concat(storage, edges)...)
	m.want("of a healthy cluster")

	killAll(edges)
	m.want("without edge nodes", "PushdNodeDown")

	harness.ServeAll(edges)
	killAll(storage)
	for _, p := range edges {
		waitMetrics(p, "pushd_partition_leaderless 1", "pushd_ready 0")
	}
	m.want("without storage nodes", "PushdMostNodesDown", "PushdPartitionWithoutLeader", "PushdCatalogWithoutLeader")

	killAll(edges)
	m.want("without any node", "PushdMostNodesDown")
	newMonitor(t).want("without any target", "PushdMostNodesDown")
}

func TestAnAlertFiresWhenOnlyTheCatalogHasNoQuorum(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, "--partitions", "1")
	for _, name := range []string{"n4", "n5"} {
		nodes = append(nodes, harness.StartNode(t, name, "join", nodes[0].Gossip))
	}
	nodes[0].WaitFor("five voters of the catalog", func() bool {
		s, _ := nodes[0].Status()
		return len(slices.DeleteFunc(s.Meta.Replicas, func(r protocol.ReplicaStatus) bool { return !r.Voter })) == 5
	})
	killAll(nodes[2:])
	for _, p := range nodes[:2] {
		waitMetrics(p, "pushd_catalog_leaderless 1")
	}
	newMonitor(t, nodes...).want("with two of five voters", "PushdCatalogWithoutLeader")
}

func TestAnAlertFiresForTheBacklogsOfFailingAndDisabledWebhooks(t *testing.T) {
	t.Parallel()
	p := harness.StartNode(t, "n1", harness.OpenFlags...)
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusGone} {
		p.Register(harness.NewReceiver(t, func(int, harness.Delivery) int { return status }), `"topics":["orders"]`)
	}
	for range 200 {
		p.Store("orders", "x")
	}
	waitMetrics(p, "pushd_webhook_backlog 400")
	newMonitor(t, p).want("with two backlogs", "PushdWebhookStalled")
}

func TestAnAlertFiresForAFullSchedule(t *testing.T) {
	t.Parallel()
	p := harness.StartNode(t, "n1", "--partitions", "1")
	payload := strings.Repeat("x", 1<<20)
	for scheduled := 0; ; scheduled++ {
		status, body := p.Ask(http.MethodPost, "/v1/topics/later/events?delay=24h", payload)
		if strings.Contains(body, "schedule_full") {
			break
		}
		if status >= http.StatusBadRequest || scheduled > 100 {
			t.Fatalf("after %d MiB: got %d %s, want schedule_full", scheduled, status, body)
		}
	}
	newMonitor(t, p).want("with a full schedule", "PushdScheduleNearlyFull")
}

func TestAlertsFireAsMemoryFills(t *testing.T) {
	t.Parallel()
	p := harness.StartNode(t, "n1", "--partitions", "1", "--memory-ceiling", "10MiB")
	schedule := func(mib int) {
		for range mib {
			p.Change(http.MethodPost, "/v1/topics/later/events?delay=24h", strings.Repeat("x", 1<<20))
		}
	}
	schedule(9)
	newMonitor(t, p).want("near the ceiling", "PushdMemoryNearlyFull")
	schedule(1)
	waitMetrics(p, "pushd_memory_full 1")
	newMonitor(t, p).want("at the ceiling", "PushdMemoryFull")
}
