package integration

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// An aged cluster has the history that a new one lacks: thousands of catalog changes on both sides of a catalog
// snapshot, partition snapshots, an expired and a compacted segment, policies above and below the defaults, a deleted
// policy, a deleted topic, and webhooks with a backlog and pending retries. It is built through the HTTP API with
// default settings, so the program of any release can be aged. Releases that have them add senders, topic ends,
// revocations, webhook owners, a split, consumers with jobs in every state, held backlogs, devices and pending events.

// aged records what an aged cluster must still hold.
type aged struct {
	Kept      map[string]offsets `json:"kept"`      // by topic, derived from the publishes and policies
	Backlogs  map[string]string  `json:"backlogs"`  // ids of paused webhooks, by topic
	Responses map[string]any     `json:"responses"` // by request
	Cursor    string             `json:"cursor"`    // of aged.users.*, before the last event of each topic

	Restored map[string]any    `json:"restored,omitempty"` // responses that a restored backup gives too, by request
	Ended    []string          `json:"ended,omitempty"`    // topics
	Owners   map[string]string `json:"owners,omitempty"`   // by webhook id
	Purged   string            `json:"purged,omitempty"`   // a request with a cursor of a purged topic

	Consumers map[string]agedConsumer `json:"consumers,omitempty"` // by name
	Holds     map[string]agedHold     `json:"holds,omitempty"`     // by consumer
	Devices   map[string]any          `json:"devices,omitempty"`   // lists, by request

	Pending       []string  `json:"pending,omitempty"`         // ids of scheduled events
	Due           time.Time `json:"due,omitzero"`              // of all of them
	HeldByWebhook uint64    `json:"held_by_webhook,omitempty"` // events

	senderToken string // has a sub; for nodes with authentication
}

// offsets is an inclusive range. The payload of each event starts with its offset.
type offsets struct{ First, Last uint64 }

const (
	century       = `"max_age":"876000h"` // stored data sets must not expire
	backlogEvents = 30
	backlogSent   = 5 // of backlogEvents, delivered before the endpoint fails
	agedUsers     = 24
)

func newAged() *aged {
	return &aged{
		Kept: map[string]offsets{}, Backlogs: map[string]string{}, Responses: map[string]any{}, Restored: map[string]any{},
		Owners: map[string]string{}, Consumers: map[string]agedConsumer{}, Holds: map[string]agedHold{}, Devices: map[string]any{},
	}
}

// age gives the running cluster of a release a history.
func (a *aged) age(t *testing.T, release string, nodes []*process) {
	t.Helper()
	p := nodes[0]
	a.storeFeatures(p, release, "snapshot")
	p.put("/v1/policies/aged.**", `{`+century+`}`)
	p.put("/v1/policies/aged.pardoned", `{"max_age":"1s","max_events":3}`)
	churnCatalog(t, nodes)

	// A catalog that is replayed only in part has the wrong limits for these topics.
	p.remove("/v1/policies/aged.pardoned")
	p.put("/v1/policies/aged.audit.**", `{"max_events":1000000,`+century+`}`)
	p.put("/v1/policies/load.*", `{"max_events":10000000,"max_bytes":1073741824}`)
	p.put("/v1/policies/chaos.*", `{"max_events":10000000,"max_bytes":1073741824}`)
	p.put("/v1/policies/aged.short", `{"max_events":7,`+century+`}`)
	p.put("/v1/policies/aged.bulk", `{"max_events":2,`+century+`}`)
	for _, q := range nodes {
		q.wait("the last policy", func() error { return q.check("/v1/policies/aged.bulk") })
	}
	for i := range agedUsers { // in every partition, so that the first bulk segment is compacted and not removed
		a.publish(p, fmt.Sprint("aged.users.", i), 3, 0)
	}
	a.publish(p, "aged.deleted", 5, 0)
	p.remove("/v1/topics/aged.deleted")
	delete(a.Kept, "aged.deleted")
	a.publish(p, "aged.audit.log", 10_500, 0)
	a.publish(p, "aged.pardoned", 500, 0)
	a.publish(p, "aged.short", 50, 0)
	a.buildBacklog(p, "ordered")
	a.buildBacklog(p, "parallel")
	for range 140 { // fills two segments
		a.publish(p, "aged.bulk", 1, 1_000_000)
	}
	for _, q := range nodes {
		q.waitAgedFiles()
	}
	a.Cursor = p.newest("topic=aged.users.*&limit=1000").Cursor
	if hasApplications(release) {
		p.beginSplit(agedPartitions)
		p.waitSplit(agedPartitions)
	}
	a.storeFeatures(p, release, "log")
	for topic := range a.Kept { // these are in the log only
		if a.Backlogs[topic] == "" {
			a.publish(p, topic, 1, 0)
		}
	}
	a.keepLast("aged.short", 7)
	a.keepLast("aged.bulk", 2)
	a.wantKept(nodes...)
	for _, request := range []string{"/v1/policies", eventsOf("aged.short", "earliest")} {
		a.Responses[request] = p.answer(request)
	}
	for request := range a.Restored {
		a.Restored[request] = p.answer(request)
	}
}

// storeFeatures stores what a release has beyond events, policies and webhooks.
func (a *aged) storeFeatures(p *process, release, stage string) {
	p.t.Helper()
	if hasApplications(release) {
		a.storeApplications(p, stage)
	}
	if hasConsumers(release) {
		a.storeJobs(p, stage)
	}
	if isLater(release, lastWithoutHolds) {
		a.storeHolds(p, stage)
	}
	if isLater(release, lastWithoutWebPush) {
		a.storeDevices(p, stage)
	}
	if isLater(release, lastWithoutSchedules) {
		a.storePending(p, stage)
	}
}

// churnCatalog changes the catalog until every node has a snapshot of it, and then adds a long log.
func churnCatalog(t *testing.T, nodes []*process) {
	t.Helper()
	p, r := nodes[0], newReceiver(t, nil)
	var hook protocol.Webhook
	for i := range 20 {
		hook = p.register(r, fmt.Sprintf(`"topics":["unused.%d"]`, i))
	}
	lacksSnapshot := func(q *process) bool {
		return len(q.files("raft/g00000/*.snapshot")) == 0
	}
	for i := 0; slices.ContainsFunc(nodes, lacksSnapshot); i++ {
		if i == 20_000 {
			t.Fatalf("no catalog snapshot after %d changes", i)
		}
		p.change("PATCH", "/v1/webhooks/"+hook.ID, fmt.Sprintf(`{"headers":{"X-Padding":"%d%s"}}`, i, strings.Repeat("<", 3500)))
	}
	for i := range 600 {
		p.put(fmt.Sprintf("/v1/policies/tenant.%d.**", i%200), fmt.Sprintf(`{"max_events":%d}`, 1+i*50))
	}
}

// buildBacklog leaves a paused webhook whose endpoint has accepted backlogSent events and failed on the next.
func (a *aged) buildBacklog(p *process, ordering string) {
	p.t.Helper()
	topic := "aged.hook." + ordering
	r := newReceiver(p.t, func(_ int, d delivery) int {
		if n, _ := strconv.Atoi(d.body); n > backlogSent {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	id := p.register(r, fmt.Sprintf(`"topics":[%q],"ordering":%q`, topic, ordering)).ID
	a.publish(p, topic, backlogSent, 0)
	r.wait("the first deliveries", atLeast(backlogSent))
	r.drained(p, id)
	a.publish(p, topic, backlogEvents-backlogSent, 0)
	r.wait("a failed delivery", atLeast(backlogSent+1))
	p.change("POST", "/v1/webhooks/"+id+"/pause", "")
	a.Backlogs[topic] = id
}

// publish appends n events to a topic, each padded with spaces.
func (a *aged) publish(p *process, topic string, n uint64, padding int) {
	p.t.Helper()
	last := a.Kept[topic].Last
	p.publishOffsets(topic, offsets{last + 1, last + n}, padding)
	a.Kept[topic] = offsets{1, last + n}
}

// publishOffsets stores the events that get a topic's next offsets.
func (p *process) publishOffsets(topic string, next offsets, padding int) {
	p.t.Helper()
	for from := next.First; from <= next.Last; from += 500 {
		var batch bytes.Buffer
		for offset := from; offset <= min(next.Last, from+499); offset++ {
			fmt.Fprintf(&batch, `{"topic":%q,"id":"%d","content_type":"text/plain","data":"%[2]d%s"}`+"\n", topic, offset, strings.Repeat(" ", padding))
		}
		p.wait("a stored batch", func() error {
			status, body, err := p.do(p.t.Context(), "POST", "/v1/events", batch.String(), "Content-Type", "application/x-ndjson")
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("status %d: %.300s", status, body)
			}
			return err
		})
	}
}

func (a *aged) keepLast(topic string, n uint64) {
	last := a.Kept[topic].Last
	a.Kept[topic] = offsets{last - n + 1, last}
}

// wantKept is the oracle: every replica holds exactly what the policies keep. A node reads from its own replica.
func (a *aged) wantKept(nodes ...*process) {
	for _, p := range nodes {
		p.t.Helper()
		p.wait("the events that the policies keep", func() error {
			got := rangesOf(p, p.everything("aged.**"))
			for topic, want := range a.Kept {
				if got[topic].First > want.First { // waiting cannot bring these back
					p.t.Fatalf("%s lost events of %s: got offsets %v, want %v", p.name, topic, got[topic], want)
				}
			}
			if !maps.Equal(got, a.Kept) {
				return fmt.Errorf("got offsets %v, want %v", got, a.Kept)
			}
			return nil
		})
	}
}

// rangesOf returns the offsets of each topic, which must be consecutive and match the payloads.
func rangesOf(p *process, events []wire.Envelope) map[string]offsets {
	p.t.Helper()
	ranges := map[string]offsets{}
	for _, e := range events {
		r, seen := ranges[e.Topic]
		if !seen {
			r = offsets{e.Offset, e.Offset - 1}
		}
		if data := strings.Trim(string(e.Data), `" `); e.Offset != r.Last+1 || data != fmt.Sprint(e.Offset) {
			p.t.Fatalf("%s: got offset %d of %s with data %.20q after offset %d", p.name, e.Offset, e.Topic, data, r.Last)
		}
		ranges[e.Topic] = offsets{r.First, e.Offset}
	}
	return ranges
}

// wantWhole checks events, policies, an old cursor, the consumers' jobs, and the webhooks' backlogs, which it delivers to r.
func (a *aged) wantWhole(nodes []*process, r *receiver) {
	t := nodes[0].t
	t.Helper()
	a.wantKept(nodes...)
	for _, p := range nodes {
		for request, want := range a.Responses {
			wantKept(t, p.name+": "+request, want, p.answer(request))
		}
		a.wantApplications(p)
		a.wantPurgedGap(p)
		a.wantPending(p)
		page := p.newest("topic=aged.users.*&after=" + a.Cursor)
		if old := slices.ContainsFunc(page.Events, func(e wire.Envelope) bool { return e.Offset != 4 }); old || len(page.Events) != agedUsers || len(page.Gaps) > 0 {
			t.Errorf("%s: got %v and gaps %v after the old cursor, want offset 4 of %d topics", p.name, rangesOf(p, page.Events), page.Gaps, agedUsers)
		}
	}
	a.wantJobs(nodes[len(nodes)-1])
	a.wantHolds(nodes...)
	want := map[string]bool{}
	for topic, id := range a.Backlogs {
		nodes[0].change("PATCH", "/v1/webhooks/"+id, fmt.Sprintf(`{"url":%q}`, r.server.URL))
		nodes[0].change("POST", "/v1/webhooks/"+id+"/resume", "")
		for n := backlogSent + 1; n <= backlogEvents; n++ {
			want[fmt.Sprint(topic, "/", n)] = true
		}
	}
	var got map[string]bool
	r.wait("the backlogs", func(all []delivery) bool {
		got, _, _ = summed(all)
		return len(got) >= len(want)
	})
	if !maps.Equal(got, want) {
		t.Errorf("got deliveries %v, want %v", got, want)
	}
}

// waitAgedFiles waits until a partition has a snapshot and a compacted segment.
func (p *process) waitAgedFiles() {
	p.t.Helper()
	p.wait("a partition snapshot and a compacted segment", func() error {
		if len(p.files("raft/*/*.snapshot")) < 2 || len(p.files("part/*/*-*.seg")) == 0 {
			return fmt.Errorf("got files %v", p.files("*/*/*"))
		}
		return nil
	})
}

// files lists the matches of a valid pattern in the data directory.
func (p *process) files(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(p.dir, pattern))
	return found
}

// remove deletes a resource. After an attempt with an unknown outcome it may be gone already.
func (p *process) remove(path string) {
	p.t.Helper()
	p.wait("DELETE "+path, func() error {
		if status, body := p.ask(http.MethodDelete, path, ""); status >= 300 && status != http.StatusNotFound {
			return fmt.Errorf("%d: %s", status, body)
		}
		return nil
	})
}
