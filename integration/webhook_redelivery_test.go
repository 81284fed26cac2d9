package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestDeadLettersOfAnAllowedHostAreRedeliveredThroughASplitAndAFailover(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, "--webhook-allow-host", "billing.internal,127.0.0.1/32", "--webhook-allow-http", "--webhook-no-verify")
	var works atomic.Bool
	r := newReceiver(t, func(int, delivery) int { return map[bool]int{true: 200, false: 400}[works.Load()] })
	for _, spec := range []string{fmt.Sprintf(`"url":%q`, nodes[1].url("/v1/events")), fmt.Sprintf(`"url":%q,"owner":"ann"`, r.server.URL)} {
		if status := nodes[0].webhookCall("POST", "", `{"topics":["a"],`+spec+`}`, nil); status != http.StatusBadRequest {
			t.Errorf("%s: got %d, want 400", spec, status)
		}
	}
	id := nodes[0].register(r, `"topics":["orders.*"],"max_attempts":1`).ID
	const events = 12
	for i := range events {
		nodes[i%3].store(fmt.Sprint("orders.", i), fmt.Sprint(i))
	}
	r.wait("the first attempts", atLeast(events))
	r.drained(nodes[0], id)
	redeliver := func(p *process) {
		p.wait("the redelivery", func() error {
			if status, body := p.ask("POST", "/v1/webhooks/"+id+"/dead-letters/redeliver", ""); status != http.StatusAccepted {
				return fmt.Errorf("%d: %s", status, body)
			}
			return nil
		})
	}
	redeliver(nodes[1])
	r.wait("the second attempts", atLeast(2*events))
	failed := len(r.drained(nodes[0], id))
	nodes[0].webhookCall("POST", "/"+id+"/pause", "", nil)
	redeliver(nodes[2])
	nodes[0].waitPrinted("partitions split --to 6", "the cluster has 6 partitions")

	var dead protocol.TopicInfo
	if _, body := nodes[0].ask("GET", "/v1/topics/$webhook.dead."+id, ""); json.Unmarshal([]byte(body), &dead) != nil {
		t.Fatal(body)
	}
	leader := slices.IndexFunc(nodes, func(p *process) bool { return p.name == dead.Leader })
	survivor := nodes[(leader+1)%3]
	nodes[leader].kill()
	works.Store(true)
	survivor.wait("the resume", func() error {
		if status := survivor.webhookCall("POST", "/"+id+"/resume", "", nil); status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
	r.wait("the third attempts", atLeast(failed+events))
	redeliver(survivor)
	got := r.drained(survivor, id)
	for _, first := range got[:events] {
		if !slices.ContainsFunc(got[failed:], func(d delivery) bool { return d.id == first.id && d.topic == first.topic && d.body == first.body }) {
			t.Errorf("event %s of %s was not redelivered as %s", first.body, first.topic, first.id)
		}
	}
	if len(got) != failed+events {
		t.Errorf("got %d requests after the failover, want %d", len(got)-failed, events)
	}
}
