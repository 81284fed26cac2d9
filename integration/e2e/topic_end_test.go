package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestSendersAndEndsReachEveryNodeAndSurviveRestarts(t *testing.T) {
	t.Parallel()
	const path = "/v1/topics/a/events"
	nodes := harness.NodesForAnn(t, 4)
	for _, p := range nodes {
		p.Serve()
		p.Store("a", p.Name, "Pushd-Event-Type", "early") // a node sets senders as soon as it is ready
	}
	nodes[0].WaitReplicas(3)
	stream := nodes[3].EventSource(path+"?type=late", "Authorization", "Bearer "+nodes[3].Token)
	nodes[1].Store("a", "last", "Pushd-Event-Type", "late")
	stream.Want("data: last")
	harness.WantResponse(nodes[3], http.MethodPost, "/v1/topics/a/end", 201, `"offset":6`)
	stream.Want("event: pushd.end")
	for i, p := range nodes {
		[]func(){p.Kill, p.Stop}[i%2]()
		p.Serve()
		harness.WantResponse(p, http.MethodPost, path+"?id=more", 409, "topic_ended")
		harness.WantResponse(p, http.MethodGet, path+"?after=latest&wait=20s", 200, `"ended":true`)
		if _, body := p.Ask(http.MethodGet, path+"?before=6&type=early", ""); strings.Count(body, `"sender":"ann"`) != len(nodes) {
			t.Errorf("%s: got %s, want %d events from ann", p.Name, body, len(nodes))
		}
	}
}
