package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// Behind a load balancer, a client publishes at one node, and reads or publishes again at the next.
func TestEachNodeKnowsAtOnceWhatAnotherHasAcknowledged(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	var missed, late, unlisted, forgotten, twice int
	var took []time.Duration
	const rounds = 60
	for i := range rounds {
		topic := fmt.Sprint("after.", i%7)
		publisher, reader := nodes[i%3], nodes[(i+1)%3]
		var event wire.PublishResult
		publisher.Wait("an event to be stored under an id of the server's", func() error {
			status, answer := publisher.Publish(topic, fmt.Sprint(i))
			if event = answer; status != 201 {
				return fmt.Errorf("status %d", status)
			}
			return nil
		})
		began := time.Now()
		var page, latest wire.Page
		if i%2 == 0 {
			latest = reader.Newest("after=latest&topic=" + topic)
			page = reader.Newest("after=-1&topic=" + topic)
		} else {
			page = reader.Newest("after=-1&topic=" + topic)
			latest = reader.Newest("after=latest&topic=" + topic)
		}
		took = append(took, time.Since(began)/2)
		if n := len(page.Events); n != 1 || page.Events[0].Offset != event.Offset {
			missed++
		}
		if next := publisher.Page("topic=" + topic + "&after=" + latest.Cursor); len(next.Events) > 0 {
			late++
		}
		if again := reader.Store(topic, fmt.Sprint(i), "Pushd-Event-Id", event.ID); !again.Duplicate || again.Offset != event.Offset || again.Time != event.Time {
			twice++
		}
		if fresh := fmt.Sprint("new.", i); i < 20 {
			publisher.Store(fresh, "x")
			if reader.Check("/v1/topics/"+fresh) != nil {
				unlisted++
			}
			publisher.Put("/v1/policies/"+fresh, `{"max_events":5}`)
			if reader.Check("/v1/policies/"+fresh) != nil {
				forgotten++
			}
		}
	}
	slices.Sort(took)
	t.Logf("a poll took %v, at the 99th percentile %v", took[len(took)/2], took[len(took)*99/100])
	if missed+late+unlisted+forgotten+twice > 0 {
		t.Errorf("of %d events, after=-1 missed %d and after=latest began before %d, and %d were stored twice under the id that a server had made; of 20 new topics %d were unknown, and the policies of %d", rounds, missed, late, twice, unlisted, forgotten)
	}
}

func TestIDsThatTheServerMadeAreKnownRightAfterARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	for _, p := range nodes {
		p.Wait("the newest protocol", func() error {
			_, event := p.Publish("settled", p.Name)
			if _, again := p.Publish("settled", p.Name, "Pushd-Event-Id", event.ID); !again.Duplicate {
				return fmt.Errorf("got %+v, want a duplicate", again)
			}
			return nil
		})
	}
	for _, p := range nodes {
		p.Kill()
	}
	for _, p := range nodes {
		p.Start()
	}
	for i, p := range nodes {
		p.WaitReady()
		_, event := p.Publish("restarted", p.Name)
		if status, again := nodes[(i+1)%3].Publish("restarted", p.Name, "Pushd-Event-Id", event.ID); status != 200 || again.Offset != event.Offset {
			t.Errorf("event %d sent again: got status %d and offset %d, want 200 and %d", i, status, again.Offset, event.Offset)
		}
	}
}
