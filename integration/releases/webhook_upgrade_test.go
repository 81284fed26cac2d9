//go:build release

package releases

import (
	"net"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol/retention"
)

// lastWithoutTrims is the last release whose default limits remove a webhook's unfinished events.
const lastWithoutTrims = "55aca037"

// The endpoint is down throughout. Its backlog grows to the release's limit before the upgrade, and beyond it afterwards.
func TestAWebhookKeepsItsBacklogThroughAnUpgrade(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	nodes, history := aged.StartRelease(t, lastWithoutTrims, ""), aged.NewHistory()
	history.Age(t, lastWithoutTrims, nodes)
	old := nodes[0].Program
	endpoint, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	hook := &witness.Holder{Client: harness.NewPatientClient(t, nodes, 0, harness.ReadyWithin), Name: "webhook", Pattern: "owed.**", Endpoint: endpoint}
	defer hook.Close()
	must(hook.Create(t.Context()))
	must(hook.Publish(t.Context(), retention.DefaultEvents, 1))
	upgradeStopped(nodes)
	history.WantKept(nodes...)
	harness.WaitUpgraded(t, nodes)
	must(hook.Publish(t.Context(), witness.Burst, 1))
	for _, p := range nodes { // each replays a log with the rules of both versions
		p.Kill()
	}
	harness.ServeAll(nodes)
	if deadLetters, err := hook.Finish(t.Context(), harness.ReadyWithin); err != nil || deadLetters > 0 {
		t.Errorf("got %d dead letters and %v, want every event delivered", deadLetters, err)
	}
	history.WantWhole(nodes, harness.NewReceiver(t, nil))
	wantNoRollback(nodes, old)
}
