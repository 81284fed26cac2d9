package aged

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
	"github.com/pushd/pushd/protocol/wire"
)

// An aged cluster of a release with consumers has a job in every state. Each job has its own topic, whose last segment
// names the state:
//
//	acked        finished
//	held         leased for 12 hours
//	late         its lease has expired, and its worker acknowledges it after the upgrade
//	lapsed       its lease has expired, and its worker is gone
//	retrying     failed once
//	dead         a dead letter
//	redelivered  a dead letter whose redelivery is pending
//	ready        never leased

// agedConsumer records the leases that a consumer's workers still have.
type agedConsumer struct {
	Receipts []string `json:"receipts"` // of held and late
}

// HasConsumers reports whether a release, or "current", is later than LastWithoutConsumers.
func HasConsumers(release string) bool { return isLater(release, LastWithoutConsumers) }

// storeJobs creates a parallel and an ordered consumer with jobs. stage is as for storeApplications.
func (a *History) storeJobs(p *harness.Process, stage string) {
	p.T.Helper()
	p.Wait("consumers", func() error { return p.Check("/v1/consumers") })
	p.Put("/v1/policies/jobs.**", `{`+century+`}`)
	p.Put("/v1/policies/$consumer.**", `{`+century+`}`)
	for _, ordering := range []string{"parallel", "ordered"} {
		q := jobQueue{p, stage + "-" + ordering}
		p.Put(q.path(""), fmt.Sprintf(`{"topics":["jobs.%s.*"],"ordering":%q,"max_attempts":5}`, q.name, ordering))
		q.settle("ack", "", q.lease("acked"))
		for i, state := range []string{"dead", "redelivered"} {
			q.settle("nack", `,"dead":true`, q.lease(state))
			q.waitDeadLetters(i + 1)
		}
		held, late, lapsed, retrying := q.lease("held"), q.lease("late"), q.lease("lapsed"), q.lease("retrying")
		q.settle("extend", `,"lease":"1s"`, late, lapsed)
		q.settle("nack", "", retrying)
		p.Change(http.MethodPost, q.path("/dead-letters/redeliver"), `{"after":"-1"}`)
		p.Store("jobs."+q.name+".ready", "job")
		a.Consumers[q.name] = agedConsumer{Receipts: []string{held, late}}
	}
}

// wantJobs finishes the jobs of storeJobs. Old receipts must work, and attempts must continue where they were.
func (a *History) wantJobs(p *harness.Process) {
	p.T.Helper()
	want := map[string]int{"lapsed": 2, "retrying": 2, "redelivered": 1, "ready": 1}
	for name, consumer := range a.Consumers {
		q := jobQueue{p, name}
		q.settle("ack", "", consumer.Receipts...)
		if got := q.drain(slices.Collect(maps.Keys(want))); !maps.Equal(got, want) {
			p.T.Errorf("consumer %s: got jobs and attempts %v, want %v", name, got, want)
		}
		q.waitDeadLetters(2)
	}
}

// WantRestoredJobs checks a restored backup, which has no leases and may repeat finished jobs.
func (a *History) WantRestoredJobs(p *harness.Process) {
	p.T.Helper()
	for name := range a.Consumers {
		q := jobQueue{p, name}
		q.drain([]string{"held", "late", "lapsed", "retrying", "ready"})
		q.waitDeadLetters(2)
	}
}

// jobQueue is a consumer, used through one node.
type jobQueue struct {
	*harness.Process
	name string
}

func (q jobQueue) path(action string) string { return "/v1/consumers/" + q.name + action }

// lease publishes a job and returns the receipt of its first attempt.
func (q jobQueue) lease(state string) (receipt string) {
	q.T.Helper()
	q.Store("jobs."+q.name+"."+state, "job")
	q.Wait("the job "+state, func() error {
		events, err := q.pull()
		if err != nil || len(events) != 1 {
			return fmt.Errorf("got %v and %v", events, err)
		}
		receipt = events[0].Receipt
		return nil
	})
	return receipt
}

func (q jobQueue) pull() ([]wire.LeasedEnvelope, error) {
	status, body := q.Ask(http.MethodPost, q.path("/pull"), `{"limit":100,"lease":"12h"}`)
	var pulled wire.Pulled
	if err := json.Unmarshal([]byte(body), &pulled); err != nil || status != http.StatusOK {
		return nil, fmt.Errorf("pull: %d: %s", status, body)
	}
	if len(pulled.Gaps) > 0 {
		q.T.Errorf("consumer %s: got gaps %v, want none", q.name, pulled.Gaps)
	}
	return pulled.Events, nil
}

// settle sends an ack, nack or extend, which must succeed for every receipt.
func (q jobQueue) settle(action, fields string, receipts ...string) {
	q.T.Helper()
	list, _ := json.Marshal(receipts)
	q.Wait(action+" for "+q.name, func() error {
		if status, body := q.Ask(http.MethodPost, q.path("/"+action), fmt.Sprintf(`{"receipts":%s%s}`, list, fields)); status != http.StatusOK {
			return fmt.Errorf("%d: %s", status, body)
		}
		return nil
	})
}

// drain acknowledges jobs until it has had the given ones and none is left. It returns the attempt of each.
func (q jobQueue) drain(states []string) map[string]int {
	q.T.Helper()
	attempts := map[string]int{}
	q.Wait("the jobs of "+q.name, func() error {
		events, err := q.pull()
		if err != nil {
			return err
		}
		for _, e := range events {
			attempts[strings.TrimPrefix(e.Topic, "jobs."+q.name+".")] = e.Attempt
			q.settle("ack", "", e.Receipt)
		}
		var consumer protocol.Consumer
		if err := q.GetJSON(q.path(""), &consumer); err != nil {
			return err
		}
		if consumer.Lag.Events > 0 || slices.ContainsFunc(states, func(state string) bool { return attempts[state] == 0 }) {
			return fmt.Errorf("got %v and a lag of %d, want %v and none", attempts, consumer.Lag.Events, states)
		}
		return nil
	})
	return attempts
}

func (q jobQueue) waitDeadLetters(n int) {
	q.T.Helper()
	q.Wait("the dead letters of "+q.name, func() error {
		var page wire.Page
		err := q.GetJSON(q.path("/dead-letters"), &page)
		if err == nil && len(page.Events) != n {
			err = fmt.Errorf("got %d, want %d", len(page.Events), n)
		}
		return err
	})
}

// WantBacklogFinished delivers every job of the consumer "backlog" through some nodes. The topic must then shrink
// to its default limit on every replica, without a publish.
func (a *History) WantBacklogFinished(through, replicas []*harness.Process, topic string) {
	through[0].T.Helper()
	harness.FinishBacklog(through, "backlog", a.Kept[topic].Last)
	a.keepLast(topic, retention.DefaultEvents)
	a.WantKept(replicas...)
}

// LastWithoutConsumers is the last release that has no consumers.
const LastWithoutConsumers = "94d3906"
