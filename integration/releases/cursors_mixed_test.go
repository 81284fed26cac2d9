//go:build release

package releases

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// pollAcross pages to the end, each page at the next node.
func pollAcross(nodes []*harness.Process, after, query string) (events int, cursor string) {
	for i := 0; ; i++ {
		page := nodes[i%len(nodes)].Page("limit=7&after=" + after + query)
		if events, after = events+len(page.Events), page.Cursor; page.UpToDate {
			return events, after
		}
	}
}

func TestCursorsAndEphemeralEventsWorkBesideReleasedNodes(t *testing.T) {
	for _, release := range aged.Releases {
		program := aged.BuildCommit(t, release)
		for old, role := range []string{"replica", "edge"} {
			t.Run(release+" as "+role, func(t *testing.T) { checkMixedPair(t, program, old) })
		}
	}
}

// checkMixedPair runs a replica and an edge node of a release, and upgrades the one with index old last.
func checkMixedPair(t *testing.T, program string, old int) {
	nodes := harness.NewNodes(t, 2)
	nodes[1].Args = append(nodes[1].Args, "--role", "edge")
	for _, p := range nodes {
		p.Program = program
		p.Serve()
	}
	upgrade := func(p *harness.Process) {
		p.Stop()
		p.Program = harness.Binary
		p.Serve()
		nodes[1].Store("ready", "x")
	}
	var topics, batch string
	for i := range 40 {
		topics += fmt.Sprint("&topic=t.", i)
		batch += fmt.Sprintf(`{"topic":"t.%d","data":1}`+"\n"+`{"topic":"t.%[1]d","data":2}`+"\n", i)
	}
	nodes[1].Change(http.MethodPost, "/v1/events", batch)
	_, released := pollAcross(nodes, "earliest", topics)
	upgrade(nodes[1-old])
	want := func(at []*harness.Process, after, query string, events int) string {
		t.Helper()
		got, cursor := pollAcross(at, after, query)
		if got != events {
			t.Errorf("after %s: got %d events, want %d", after, got, events)
		}
		return cursor
	}
	want(nodes, "earliest", topics, 80)
	want(nodes, "-1", "&topic=t.*", 40)
	want(nodes[1:], "-1", "&topic=t.*", 40)
	harness.WantEphemeralBurst(t, nodes[1-old], nodes[old], 3, 20, client.SSE)
	nodes[old].WaitState(nodes[1-old].Name, "alive") // ephemeral events skip a node whose return is not gossiped yet
	harness.WantEphemeralBurst(t, nodes[old], nodes[1-old], 1, 1, client.SSE)
	upgrade(nodes[old])
	var cursor string
	nodes[0].Wait("a cursor with a mark per topic", func() error {
		if cursor = want(nodes[:1], released, topics, 0); len(cursor) < 40*6 {
			return fmt.Errorf("got %s", cursor)
		}
		return nil
	})
	want(nodes, cursor, topics+"&topic=ready", 2)
}
