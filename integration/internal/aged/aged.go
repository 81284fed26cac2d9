package aged

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// An History cluster has the history that a new one lacks: thousands of catalog changes on both sides of a catalog
// snapshot, partition snapshots, an expired and a compacted segment, policies above and below the defaults, a deleted
// policy, a deleted topic, and webhooks with a backlog and pending retries. It is built through the HTTP API with
// default settings, so the program of any release can be aged. Releases that have them add senders, topic ends,
// revocations, webhook owners, a split, consumers with jobs in every state, held backlogs, devices, pending events,
// publishes without ids, an attempt log and erased events.

// aged records what an aged cluster must still hold.
type History struct {
	Kept      map[string]Offsets `json:"kept"`      // by topic, derived from the publishes and policies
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

	Attempts map[string][]any `json:"attempts,omitempty"` // of the paused webhooks, by id

	senderToken string // has a sub; for nodes with authentication
}

// Offsets is an inclusive range. The payload of each event starts with its offset.
type Offsets struct{ First, Last uint64 }

const (
	century       = `"max_age":"876000h"` // stored data sets must not expire
	BacklogEvents = 30
	backlogSent   = 5 // of BacklogEvents, delivered before the endpoint fails
	agedUsers     = 24
)

func NewHistory() *History {
	return &History{
		Kept: map[string]Offsets{}, Backlogs: map[string]string{}, Responses: map[string]any{}, Restored: map[string]any{},
		Owners: map[string]string{}, Consumers: map[string]agedConsumer{}, Holds: map[string]agedHold{}, Devices: map[string]any{},
	}
}

// Age gives the running cluster of a release a history.
func (a *History) Age(t *testing.T, release string, nodes []*harness.Process) {
	t.Helper()
	p := nodes[0]
	a.storeFeatures(nodes, release, "snapshot")
	p.Put("/v1/policies/aged.**", `{`+century+`}`)
	p.Put("/v1/policies/aged.pardoned", `{"max_age":"1s","max_events":3}`)
	churnCatalog(t, nodes)

	// A catalog that is replayed only in part has the wrong limits for these topics.
	p.Remove("/v1/policies/aged.pardoned")
	p.Put("/v1/policies/aged.audit.**", `{"max_events":1000000,`+century+`}`)
	p.Put("/v1/policies/load.*", `{"max_events":10000000,"max_bytes":1073741824}`)
	p.Put("/v1/policies/chaos.*", `{"max_events":10000000,"max_bytes":1073741824}`)
	p.Put("/v1/policies/aged.short", `{"max_events":7,`+century+`}`)
	p.Put("/v1/policies/aged.bulk", `{"max_events":2,`+century+`}`)
	for _, q := range nodes {
		q.Wait("the last policy", func() error { return q.Check("/v1/policies/aged.bulk") })
	}
	for i := range agedUsers { // in every partition, so that the first bulk segment is compacted and not removed
		a.Publish(p, fmt.Sprint("aged.users.", i), 3, 0)
	}
	a.Publish(p, "aged.deleted", 5, 0)
	p.Remove("/v1/topics/aged.deleted")
	delete(a.Kept, "aged.deleted")
	a.Publish(p, "aged.audit.log", 10_500, 0)
	a.Publish(p, "aged.pardoned", 500, 0)
	a.Publish(p, "aged.short", 50, 0)
	a.buildBacklog(p, "ordered")
	a.buildBacklog(p, "parallel")
	for range 140 { // fills two segments
		a.Publish(p, "aged.bulk", 1, 1_000_000)
	}
	for _, q := range nodes {
		waitAgedFiles(q)
	}
	a.Cursor = p.Newest("topic=aged.users.*&limit=1000").Cursor
	if hasApplications(release) {
		p.BeginSplit(Partitions)
		p.WaitSplit(Partitions)
	}
	a.storeFeatures(nodes, release, "log")
	for topic := range a.Kept { // these are in the log only
		if a.Backlogs[topic] == "" {
			a.Publish(p, topic, 1, 0)
		}
	}
	a.keepLast("aged.short", 7)
	a.keepLast("aged.bulk", 2)
	a.WantKept(nodes...)
	for _, request := range []string{"/v1/policies", EventsOf("aged.short", "earliest")} {
		a.Responses[request] = p.Answer(request)
	}
	for request := range a.Restored {
		a.Restored[request] = p.Answer(request)
	}
	if isLater(release, lastWithoutAttemptLog) {
		a.noteAttempts(p)
	}
}

// storeFeatures stores what a release has beyond events, policies and webhooks.
func (a *History) storeFeatures(nodes []*harness.Process, release, stage string) {
	p := nodes[0]
	p.T.Helper()
	if hasApplications(release) {
		a.storeApplications(p, stage)
	}
	if HasConsumers(release) {
		a.storeJobs(p, stage)
	}
	if isLater(release, LastWithoutHolds) {
		a.storeHolds(p, stage)
	}
	if isLater(release, LastWithoutWebPush) {
		a.storeDevices(p, stage)
	}
	if isLater(release, LastWithoutSchedules) {
		a.storePending(p, stage)
	}
	if isLater(release, LastWithoutNumberedBatches) {
		a.storeUnnamed(nodes, stage)
	}
	if isLater(release, LastWithoutErasures) {
		a.storeErasure(p, stage)
	}
}

// churnCatalog changes the catalog until every node has a snapshot of it, and then adds a long log.
func churnCatalog(t *testing.T, nodes []*harness.Process) {
	t.Helper()
	p, r := nodes[0], harness.NewReceiver(t, nil)
	var hook protocol.Webhook
	for i := range 20 {
		hook = p.Register(r, fmt.Sprintf(`"topics":["unused.%d"]`, i))
	}
	lacksSnapshot := func(q *harness.Process) bool {
		return len(q.Files("raft/g00000/*.snapshot")) == 0
	}
	for i := 0; slices.ContainsFunc(nodes, lacksSnapshot); i++ {
		if i == 20_000 {
			t.Fatalf("no catalog snapshot after %d changes", i)
		}
		p.Change("PATCH", "/v1/webhooks/"+hook.ID, fmt.Sprintf(`{"headers":{"X-Padding":"%d%s"}}`, i, strings.Repeat("<", 3500)))
	}
	for i := range 600 {
		p.Put(fmt.Sprintf("/v1/policies/tenant.%d.**", i%200), fmt.Sprintf(`{"max_events":%d}`, 1+i*50))
	}
}

// buildBacklog leaves a paused webhook whose endpoint has accepted backlogSent events and failed on the next.
func (a *History) buildBacklog(p *harness.Process, ordering string) {
	p.T.Helper()
	topic := "aged.hook." + ordering
	r := harness.NewReceiver(p.T, func(_ int, d harness.Delivery) int {
		if n, _ := strconv.Atoi(d.Body); n > backlogSent {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	id := p.Register(r, fmt.Sprintf(`"topics":[%q],"ordering":%q`, topic, ordering)).ID
	a.Publish(p, topic, backlogSent, 0)
	r.Wait("the first deliveries", harness.AtLeast(backlogSent))
	r.Drained(p, id)
	a.Publish(p, topic, BacklogEvents-backlogSent, 0)
	r.Wait("a failed delivery", harness.AtLeast(backlogSent+1))
	p.Change("POST", "/v1/webhooks/"+id+"/pause", "")
	a.Backlogs[topic] = id
}

// Publish appends n events to a topic, each padded with spaces.
func (a *History) Publish(p *harness.Process, topic string, n uint64, padding int) {
	p.T.Helper()
	last := a.Kept[topic].Last
	PublishOffsets(p, topic, Offsets{last + 1, last + n}, padding)
	a.Kept[topic] = Offsets{1, last + n}
}

// PublishOffsets stores the events that get a topic's next offsets.
func PublishOffsets(p *harness.Process, topic string, next Offsets, padding int) {
	p.T.Helper()
	for from := next.First; from <= next.Last; from += 500 {
		var batch bytes.Buffer
		for offset := from; offset <= min(next.Last, from+499); offset++ {
			fmt.Fprintf(&batch, `{"topic":%q,"id":"%d","content_type":"text/plain","data":"%[2]d%s"}`+"\n", topic, offset, strings.Repeat(" ", padding))
		}
		p.Wait("a stored batch", func() error {
			status, body, err := p.Do(p.T.Context(), "POST", "/v1/events", batch.String(), "Content-Type", "application/x-ndjson")
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("status %d: %.300s", status, body)
			}
			return err
		})
	}
}

func (a *History) keepLast(topic string, n uint64) {
	last := a.Kept[topic].Last
	a.Kept[topic] = Offsets{last - n + 1, last}
}

// WantKept is the oracle: every replica holds exactly what the policies keep. A node reads from its own replica.
func (a *History) WantKept(nodes ...*harness.Process) {
	for _, p := range nodes {
		p.T.Helper()
		p.Wait("the events that the policies keep", func() error {
			events, gaps := p.EverythingWithGaps("aged.**") // a log without policies may be trimmed between two pages
			got := rangesOf(p, events, gaps...)
			for topic, want := range a.Kept {
				if got[topic].First > want.First { // waiting cannot bring these back
					p.T.Fatalf("%s lost events of %s: got offsets %v, want %v", p.Name, topic, got[topic], want)
				}
			}
			if !maps.Equal(got, a.Kept) {
				return fmt.Errorf("got offsets %v, want %v", got, a.Kept)
			}
			return nil
		})
	}
}

// rangesOf returns the offsets of each topic, which must be consecutive and match the payloads. A range starts again
// after offsets that one of the gaps reports.
func rangesOf(p *harness.Process, events []wire.Envelope, gaps ...protocol.Gap) map[string]Offsets {
	p.T.Helper()
	ranges := map[string]Offsets{}
	for _, e := range events {
		r, seen := ranges[e.Topic]
		reportsJump := func(g protocol.Gap) bool {
			return g.Topic == e.Topic && g.From <= r.Last+1 && r.Last < g.To && g.To == e.Offset-1
		}
		if !seen || slices.ContainsFunc(gaps, reportsJump) {
			r = Offsets{e.Offset, e.Offset - 1}
		}
		if data := strings.Trim(string(e.Data), `" `); e.Offset != r.Last+1 || data != fmt.Sprint(e.Offset) {
			p.T.Fatalf("%s: got offset %d of %s with data %.20q after offset %d, and the gaps %v", p.Name, e.Offset, e.Topic, data, r.Last, gaps)
		}
		ranges[e.Topic] = Offsets{r.First, e.Offset}
	}
	return ranges
}

// WantWhole checks events, policies, an old cursor, the consumers' jobs, and the webhooks' backlogs, which it delivers to r.
func (a *History) WantWhole(nodes []*harness.Process, r *harness.Receiver) {
	t := nodes[0].T
	t.Helper()
	a.WantKept(nodes...)
	for _, p := range nodes {
		for request, want := range a.Responses {
			WantKept(t, p.Name+": "+request, want, p.Answer(request))
		}
		a.WantApplications(p)
		a.wantPurgedGap(p)
		a.WantPending(p)
		page := p.Newest("topic=aged.users.*&after=" + a.Cursor)
		if old := slices.ContainsFunc(page.Events, func(e wire.Envelope) bool { return e.Offset != 4 }); old || len(page.Events) != agedUsers || len(page.Gaps) > 0 {
			t.Errorf("%s: got %v and gaps %v after the old cursor, want offset 4 of %d topics", p.Name, rangesOf(p, page.Events), page.Gaps, agedUsers)
		}
	}
	a.wantJobs(nodes[len(nodes)-1])
	a.WantHolds(nodes...)
	want := map[string]bool{}
	for topic, id := range a.Backlogs {
		nodes[0].Change("PATCH", "/v1/webhooks/"+id, fmt.Sprintf(`{"url":%q}`, r.Server.URL))
		nodes[0].Change("POST", "/v1/webhooks/"+id+"/resume", "")
		for n := backlogSent + 1; n <= BacklogEvents; n++ {
			want[fmt.Sprint(topic, "/", n)] = true
		}
	}
	var got map[string]bool
	r.Wait("the backlogs", func(all []harness.Delivery) bool {
		got, _, _ = harness.Summed(all)
		return len(got) >= len(want)
	})
	if !maps.Equal(got, want) {
		t.Errorf("got deliveries %v, want %v", got, want)
	}
}

// waitAgedFiles waits until a partition has a snapshot and a compacted segment. Since 0.12.0, a roomy disk keeps that
// much garbage until the deleted topic is erased.
func waitAgedFiles(p *harness.Process) {
	p.T.Helper()
	p.WaitUpTo(2*time.Minute, "a partition snapshot and a compacted segment", func() error {
		if len(p.Files("raft/*/*.snapshot")) < 2 || len(p.Files("part/*/*-*.seg")) == 0 {
			return fmt.Errorf("got files %v", p.Files("*/*/*"))
		}
		return nil
	})
}
