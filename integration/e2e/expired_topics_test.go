package e2e

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

func TestEveryNodePagesTheGapsOfExpiredTopics(t *testing.T) {
	t.Parallel()
	const topics, limit = 1000, 50
	nodes := harness.StartCluster(t, 3)
	nodes = append(nodes, harness.StartNode(t, "edge", "join", nodes[0].Gossip, "--role", "edge"))
	cursor := nodes[0].Newest("topic=job.*&after=latest").Cursor
	var events []client.Event
	for i := range topics {
		events = append(events, client.Event{Topic: fmt.Sprint("job.", i), Data: []byte("1")})
	}
	if _, err := harness.NewTestClient(t, nodes, 0).PublishBatch(t.Context(), events); err != nil {
		t.Fatal(err)
	}
	nodes[1].Put("/v1/policies/job.*", `{"max_age":"1s"}`)
	for _, p := range nodes {
		p.Wait("expiry", func() error {
			if page := p.Page("topic=job.*&after=earliest"); len(page.Events) > 0 || !page.UpToDate {
				return fmt.Errorf("%d events", len(page.Events))
			}
			return nil
		})
	}
	lost := map[string]bool{}
	for i, done := 0, false; !done; i++ {
		p := nodes[i%len(nodes)]
		page := p.Page(fmt.Sprintf("topic=job.*&limit=%d&after=%s", limit, cursor))
		for _, g := range page.Gaps {
			if lost[g.Topic] || g.From != 1 || g.To != 1 || len(page.Gaps) > limit {
				t.Fatalf("%s: got %+v among %d gaps, want event 1 of each topic once, at most %d per page", p.Name, g, len(page.Gaps), limit)
			}
			lost[g.Topic] = true
		}
		cursor, done = page.Cursor, page.UpToDate
	}
	if next := nodes[2].Store("job.0", "2"); len(lost) != topics || next.Offset != 2 {
		t.Errorf("got %d gaps and then offset %d, want %d and 2", len(lost), next.Offset, topics)
	}
}
