package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestEachNodeTellsOfTheClientsOfAll(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	var streams []*harness.EventStream
	for _, p := range nodes {
		streams = append(streams, p.EventSource("/v1/events?topic=orders.*&topic="+p.Name))
	}
	nodes[1].Store("orders.eu", "x")
	for _, s := range streams {
		s.Want("data: x") // before one of them is disconnected
	}
	asked, list := nodes[2], nodes[2].Connections
	asked.Wait("a reader of orders.eu at each node", func() error {
		if got := list("topic=orders.eu"); got.Total != 3 {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
	if got := list("topic=orders.eu&node=n2"); len(got.Connections) != 1 || got.Connections[0].Node != "n2" {
		t.Errorf("readers at n2: got %+v, want one", got)
	}
	page := list("topic=orders.eu&limit=2")
	if next := list("topic=orders.eu&limit=2&after=" + page.Next); len(page.Connections) != 2 || len(next.Connections) != 1 || next.Next != "" {
		t.Errorf("pages: got %+v and %+v, want 2 readers and 1", page, next)
	}
	victim := list("topic=n1").Connections[0]
	if status, _ := asked.Ask(http.MethodDelete, "/v1/connections/"+victim.ID, ""); status != http.StatusNoContent {
		t.Errorf("end a connection of another node: got %d, want 204", status)
	}
	if status, _ := asked.Ask(http.MethodDelete, "/v1/connections/"+victim.ID, ""); status != http.StatusNotFound {
		t.Errorf("end it again: got %d, want 404", status)
	}
	if got := list("topic=orders.eu"); got.Total != 2 {
		t.Errorf("after one was ended: got %+v, want 2 readers", got)
	}
	asked.Wait("samples with the event", func() error {
		var stats protocol.Stats
		if err := asked.GetJSON("/v1/stats?since=15m", &stats); err != nil {
			return err
		}
		published, delivered := uint64(0), uint64(0)
		for _, v := range stats.Cluster {
			published, delivered = published+v.Published, delivered+v.Delivered
		}
		if len(stats.Nodes) != 3 || published != 1 || delivered != 3 {
			return fmt.Errorf("got %d published, %d delivered: %+v", published, delivered, stats)
		}
		return nil
	})
	if err := asked.Check("/v1/connections?node=n9"); err == nil || !strings.Contains(err.Error(), string(protocol.NoSuchNode)) {
		t.Errorf("connections of no node: got %v, want %s", err, protocol.NoSuchNode)
	}
}
