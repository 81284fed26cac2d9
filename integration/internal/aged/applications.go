package aged

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// LastWithoutApplications is the last release that stores no senders, topic ends, revocations or webhook owners, and
// cannot split. Its aged cluster has the default number of partitions.
const LastWithoutApplications = "4e345d1"

const (
	Partitions    = 4      // of a later release, after a split from half as many
	agedDeletions = 20_100 // a partition remembers 10,000 deleted and 10,000 purged topics
)

// hasApplications reports whether a release, or "current", is later than LastWithoutApplications.
func hasApplications(release string) bool { return isLater(release, LastWithoutApplications) }

// isLater reports whether a release, or "current", is later than another.
func isLater(release, than string) bool {
	return !slices.Contains(Releases[:slices.Index(Releases, than)+1], release)
}

// storeApplications stores a sender, a topic end, revocations and a webhook owner. stage distinguishes those that end
// up in snapshots from those that are in the logs only.
func (a *History) storeApplications(p *harness.Process, stage string) {
	p.T.Helper()
	p.Wait("the application features", func() error { return p.Check("/v1/topics/a/events?before=latest") })
	sent, ended := "app.sent."+stage, "app.ended."+stage
	p.Put("/v1/policies/app.**", `{`+century+`}`)
	p.Store(sent, "without a sender")
	if p.Token != "" {
		p.Store(sent, "with a sender", "Authorization", "Bearer "+a.senderToken)
	}
	p.Store(ended, "last")
	p.Change(http.MethodPost, "/v1/topics/"+ended+"/end", "")
	p.Change(http.MethodPost, "/v1/revocations", fmt.Sprintf(`[{"sub":"bob-%s"},{"jti":%[1]q,"until":"2126-01-01T00:00:00Z"}]`, stage))
	hook := p.Register(harness.NewReceiver(p.T, nil), fmt.Sprintf(`"topics":["unused.%s"],"owner":%[1]q`, stage))
	a.Ended = append(a.Ended, ended)
	a.Owners[hook.ID] = stage
	for _, request := range []string{EventsOf(sent, "earliest"), EventsOf(ended, "earliest"), "/v1/revocations"} {
		a.Restored[request] = nil // filled in when the history is complete
	}
}

// overflowTombstones deletes more topics than the partition of aged.bulk remembers, so that it keeps only a pattern
// of the first ones. That takes minutes.
func (a *History) overflowTombstones(p *harness.Process) {
	p.T.Helper()
	var topics []string
	for i := 0; len(topics) < agedDeletions; i++ {
		if topic := fmt.Sprint("purged.", i); wire.TopicHash(topic)%Partitions == wire.TopicHash("aged.bulk")%Partitions {
			topics = append(topics, topic)
		}
	}
	a.Purged = EventsOf(topics[0], p.Store(topics[0], "read").Cursor)
	for chunk := range slices.Chunk(topics, 100) {
		var batch strings.Builder
		for _, topic := range chunk {
			fmt.Fprintf(&batch, `{"topic":%q,"id":"1","data":1}`+"\n", topic)
		}
		p.Change(http.MethodPost, "/v1/events", batch.String())
		var deletions sync.WaitGroup
		for _, topic := range chunk {
			deletions.Go(func() { p.Remove("/v1/topics/" + topic) })
		}
		deletions.Wait()
	}
}

// WantApplications checks what both a data directory and a backup keep of storeApplications.
func (a *History) WantApplications(p *harness.Process, ignored ...string) {
	p.T.Helper()
	for request, want := range a.Restored {
		WantKept(p.T, p.Name+": "+request, want, p.Answer(request), ignored...)
	}
	for id, owner := range a.Owners {
		WantKept(p.T, p.Name+": webhook "+id, map[string]any{"owner": owner}, p.Answer("/v1/webhooks/"+id))
	}
	for _, topic := range a.Ended {
		p.Wait("a rejected publish to "+topic, func() error {
			status, body := p.Ask(http.MethodPost, "/v1/topics/"+topic+"/events?id=late", "")
			if status >= 500 {
				return fmt.Errorf("%d: %s", status, body)
			}
			if status != http.StatusConflict {
				p.T.Errorf("%s: got %d %s for the ended topic %s, want 409", p.Name, status, body, topic)
			}
			return nil
		})
	}
}

// wantPurgedGap resumes a subscriber that missed an event of a topic whose tombstone was evicted.
func (a *History) wantPurgedGap(p *harness.Process) {
	p.T.Helper()
	if a.Purged == "" {
		return
	}
	page, _ := p.Answer(a.Purged).(map[string]any)
	if gaps, _ := page["gaps"].([]any); len(gaps) != 1 {
		p.T.Errorf("%s: got %v for a purged topic, want one gap", p.Name, page)
	}
}
