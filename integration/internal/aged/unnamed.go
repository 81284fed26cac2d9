package aged

import (
	"fmt"
	"net/http"

	"github.com/pushd/pushd/integration/internal/harness"
)

// LastWithoutNumberedBatches is the last release whose replicas cannot recognize a repeated publish without an id.
const LastWithoutNumberedBatches = "2086b73d"

// storeUnnamed publishes events without ids at every node, singly and in a batch. Each node thereby opens a lane to the
// topic's partition. Replicas derive the events' ids, so a later release has to derive the same ones. stage is as for
// storeApplications.
func (a *History) storeUnnamed(nodes []*harness.Process, stage string) {
	topic := "unnamed." + stage
	nodes[0].Put("/v1/policies/"+topic, `{`+century+`}`)
	for _, p := range nodes {
		p.T.Helper()
		harness.WantResponse(p, http.MethodPost, "/v1/topics/"+topic+"/events", http.StatusCreated, `"offset"`)
		p.Change(http.MethodPost, "/v1/events", fmt.Sprintf(`[{"topic":%q,"data":1},{"topic":%[1]q,"data":2}]`, topic))
	}
	last := nodes[len(nodes)-1]
	request := EventsOf(topic, "earliest")
	last.Wait("the events without ids", func() error {
		if got := len(last.Everything(topic)); got < 3*len(nodes) {
			return fmt.Errorf("got %d events, want %d", got, 3*len(nodes))
		}
		return nil
	})
	a.Responses[request] = last.Answer(request)
}
