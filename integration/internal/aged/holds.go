package aged

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// LastWithoutHolds is the last release whose default limits remove a consumer's unfinished events.
const LastWithoutHolds = "6d734e00"

const (
	heldPerStage = retention.DefaultEvents/2 + 50 // two stages exceed the default limit
	fullEvents   = 5                              // the limit of a policy that rejects
)

// agedHold is a consumer that has finished none of the events of its topic.
type agedHold struct {
	Events uint64 `json:"events"`
	Full   bool   `json:"full,omitempty"` // its topic refuses publishes
}

func heldTopic(consumer string) string { return "held." + consumer }

// storeHolds fills a topic whose policy rejects, and adds to a backlog that only its consumer keeps. stage is as for
// storeApplications.
func (a *History) storeHolds(p *harness.Process, stage string) {
	p.T.Helper()
	full := "full-" + stage
	p.Wait("a policy that rejects", func() error { // a new cluster responds with upgrade_pending at first
		policy := fmt.Sprintf(`{"max_events":%d,"when_full":"reject",%s}`, fullEvents, century)
		if status, body := p.Ask(http.MethodPut, "/v1/policies/"+heldTopic(full), policy); status >= 300 {
			return fmt.Errorf("%d: %s", status, body)
		}
		return nil
	})
	p.Put("/v1/policies/"+heldTopic("long"), `{`+century+`}`)
	for name, added := range map[string]uint64{full: fullEvents, "long": heldPerStage} {
		p.Put("/v1/consumers/"+name, fmt.Sprintf(`{"topics":[%q]}`, heldTopic(name)))
		before := a.Holds[name].Events
		PublishOffsets(p, heldTopic(name), Offsets{before + 1, before + added}, 0)
		a.Holds[name] = agedHold{Events: before + added, Full: name == full}
	}
}

// WantHolds publishes to each held topic, which must remove nothing on any replica, and then finishes its jobs.
func (a *History) WantHolds(nodes ...*harness.Process) {
	p := nodes[0]
	p.T.Helper()
	for name, hold := range a.Holds {
		topic, last := heldTopic(name), hold.Events
		if hold.Full {
			wantFull(p, topic)
		} else {
			last++
			PublishOffsets(p, topic, Offsets{last, last}, 0)
		}
		for _, q := range nodes {
			q.Wait("the backlog of "+name, func() error {
				if got, want := rangesOf(q, q.Everything(topic))[topic], (Offsets{1, last}); got != want {
					return fmt.Errorf("got offsets %v, want %v", got, want)
				}
				return nil
			})
		}
		harness.FinishBacklog(nodes, name, last)
		PublishOffsets(p, topic, Offsets{last + 1, last + 1}, 0) // a full topic has room again
	}
}

func wantFull(p *harness.Process, topic string) {
	p.T.Helper()
	p.Wait("a refused publish to "+topic, func() error {
		status, body := p.Ask(http.MethodPost, "/v1/topics/"+topic+"/events?id=refused", "")
		if status >= 500 {
			return fmt.Errorf("%d: %s", status, body)
		}
		if status != http.StatusTooManyRequests || !strings.Contains(body, string(protocol.BacklogFull)) {
			p.T.Fatalf("%s: got %d %s for the full topic %s, want 429 %s", p.Name, status, body, topic, protocol.BacklogFull)
		}
		return nil
	})
}
