package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestDeadLettersOfAnAllowedHostAreRedeliveredThroughASplitAndAFailover(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, "--webhook-allow-host", "billing.internal,127.0.0.1/32", "--webhook-allow-http", "--webhook-no-verify")
	var works atomic.Bool
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return map[bool]int{true: 200, false: 400}[works.Load()] })
	for _, spec := range []string{fmt.Sprintf(`"url":%q`, nodes[1].URL("/v1/events")), fmt.Sprintf(`"url":%q,"owner":"ann"`, r.Server.URL)} {
		if status := nodes[0].WebhookCall("POST", "", `{"topics":["a"],`+spec+`}`, nil); status != http.StatusBadRequest {
			t.Errorf("%s: got %d, want 400", spec, status)
		}
	}
	id := nodes[0].Register(r, `"topics":["orders.*"],"max_attempts":1`).ID
	const events = 12
	for i := range events {
		nodes[i%3].Store(fmt.Sprint("orders.", i), fmt.Sprint(i))
	}
	r.Wait("the first attempts", harness.AtLeast(events))
	r.Drained(nodes[0], id)
	redeliver := func(p *harness.Process) {
		p.Wait("the redelivery", func() error {
			if status, body := p.Ask("POST", "/v1/webhooks/"+id+"/dead-letters/redeliver", ""); status != http.StatusAccepted {
				return fmt.Errorf("%d: %s", status, body)
			}
			return nil
		})
	}
	redeliver(nodes[1])
	r.Wait("the second attempts", harness.AtLeast(2*events))
	failed := len(r.Drained(nodes[0], id))
	nodes[0].WebhookCall("POST", "/"+id+"/pause", "", nil)
	redeliver(nodes[2])
	nodes[0].WaitPrinted("partitions split --to 6", "the cluster has 6 partitions")

	var dead protocol.TopicInfo
	if _, body := nodes[0].Ask("GET", "/v1/topics/$webhook.dead."+id, ""); json.Unmarshal([]byte(body), &dead) != nil {
		t.Fatal(body)
	}
	leader := slices.IndexFunc(nodes, func(p *harness.Process) bool { return p.Name == dead.Leader })
	survivor := nodes[(leader+1)%3]
	nodes[leader].Kill()
	works.Store(true)
	survivor.Wait("the resume", func() error {
		if status := survivor.WebhookCall("POST", "/"+id+"/resume", "", nil); status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
	r.Wait("the third attempts", harness.AtLeast(failed+events))
	redeliver(survivor)
	got := r.Drained(survivor, id)
	for _, first := range got[:events] {
		if !slices.ContainsFunc(got[failed:], func(d harness.Delivery) bool {
			return d.ID == first.ID && d.Topic == first.Topic && d.Body == first.Body
		}) {
			t.Errorf("event %s of %s was not redelivered as %s", first.Body, first.Topic, first.ID)
		}
	}
	if len(got) != failed+events {
		t.Errorf("got %d requests after the failover, want %d", len(got)-failed, events)
	}
}
