package witness

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	boundedTopic   = "witness.bounded"
	unrelatedTopic = "witness.unrelated"
	boundedEvents  = 6
	resendWithin   = 20 * time.Second // well inside the deduplication window
)

// newBounded returns the consumer of a topic that is often full. A replayed one is rewound to its earliest event again
// and again, which must neither lose a job nor fill the topic.
func newBounded(ordered, replayed bool) *consumer {
	c := &consumer{name: "bounded", pattern: boundedTopic, topics: []string{boundedTopic}, leases: oracle.Leases{Ordered: ordered, Replayed: replayed}}
	c.backlog, c.publish = &oracle.Backlog{Topic: boundedTopic, Bound: boundedEvents, Leases: &c.leases}, c.publishBounded
	return c
}

// publishBounded sends each job once, so that a refusal is the whole truth about it.
func (c *consumer) publishBounded(chance *rand.Rand) {
	w := c.witness
	w.insist(chance, http.MethodPut, "/v1/policies/"+boundedTopic, fmt.Sprintf(`{"max_events":%d,"when_full":"reject"}`, boundedEvents))
	var accepted oracle.Job
	for next := 1; w.pause(chance, 2); {
		var ids []string
		for range 1 + chance.IntN(5) {
			ids, next = append(ids, fmt.Sprint(next)), next+1
		}
		if time.Since(accepted.Began) > resendWithin {
			accepted = oracle.Job{}
		}
		for _, j := range c.sendJobs(chance, ids, accepted.ID) {
			if c.backlog.Published(j); j.Outcome == oracle.Stored {
				accepted = j
			} else if j.Outcome == oracle.Refused {
				w.options.Counts.refusals.Add(1)
			}
		}
	}
}

// sendJobs publishes jobs between a duplicate, if there is one, and an event of another topic. A full topic must
// refuse neither.
func (c *consumer) sendJobs(chance *rand.Rand, ids []string, duplicate string) (jobs []oracle.Job) {
	const format = `{"topic":"` + boundedTopic + `","id":"%s","data":%[1]s},`
	var body strings.Builder
	first := 0
	if duplicate != "" {
		fmt.Fprintf(&body, format, duplicate)
		first = 1
	}
	for _, id := range ids {
		fmt.Fprintf(&body, format, id)
	}
	began := time.Now()
	r := c.witness.send(c.witness.anyNode(chance), AdminKey, http.MethodPost, "/v1/events", "["+body.String()+`{"topic":"`+unrelatedTopic+`","data":1}]`)
	for _, id := range ids {
		jobs = append(jobs, oracle.Job{Call: oracle.Call{Node: r.node, Began: began, Ended: time.Now()}, ID: id, Outcome: oracle.Unknown})
	}
	var batch wire.BatchResult
	if r.ok() || r.status == http.StatusMultiStatus {
		c.report(json.Unmarshal(r.body, &batch))
	}
	for i, result := range batch.Results {
		isJob, full := i >= first && i < first+len(jobs), result.Error != nil && result.Error.Code == protocol.BacklogFull
		switch {
		case full && (!isJob || result.Error.RetryAfterMS == 0):
			c.report(fmt.Errorf("%s refused a duplicate or another topic's event, or gave no retry_after_ms: %s", r.node, r.body))
		case full:
			jobs[i-first].Outcome = oracle.Refused
		case isJob && result.Error == nil:
			jobs[i-first].Outcome, jobs[i-first].Offset = oracle.Stored, result.Offset
		}
	}
	return jobs
}
