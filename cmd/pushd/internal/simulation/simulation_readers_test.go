package simulation

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

type readerKind string

const (
	healthyWebhook    readerKind = "healthy webhook"
	pausedWebhook     readerKind = "paused webhook"
	disabledWebhook   readerKind = "disabled webhook"
	abandonedWebhook  readerKind = "abandoned webhook"
	healthyConsumer   readerKind = "healthy consumer"
	abandonedConsumer readerKind = "abandoned consumer"
	wildcardConsumer  readerKind = "abandoned wildcard consumer"
)

func (k readerKind) isConsumer() bool { return strings.HasSuffix(string(k), "consumer") }

type eventAt struct {
	topic         string
	epoch, offset uint64
}

func parseEventAt(field func(name string) string) eventAt {
	epoch, _ := strconv.ParseUint(field("epoch"), 10, 64)
	offset, _ := strconv.ParseUint(field("offset"), 10, 64)
	return eventAt{field("topic"), epoch, offset}
}

// accountedReader is a webhook or consumer of the topics below a prefix, with what has become of each accepted event.
type accountedReader struct {
	kind   readerKind
	prefix string
	id     string // or a consumer's name

	mu          sync.Mutex // guards what follows
	status      int        // of a webhook's endpoint
	accepted    []eventAt
	finished    map[eventAt]bool // delivered, or seen as a dead letter
	gaps        map[protocol.Gap]bool
	unnamed     map[[2]uint64]bool // gaps of one event whose topic is unknown, by partition and position
	lastLetter  uint64             // offset in the dead-letter topic
	lostLetters int                // that were removed, with a gap, before the test read them
}

func (r *accountedReader) note(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *accountedReader) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	_, _ = io.Copy(io.Discard, req.Body)
	r.note(func() {
		if w.WriteHeader(r.status); r.status == http.StatusOK {
			r.finished[parseEventAt(func(name string) string { return req.Header.Get("pushd-" + name) })] = true
		}
	})
}

// missing counts the accepted events that are not finished, and those of them that no gap covers.
func (r *accountedReader) missing() (all, silent int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gaps := slices.Collect(maps.Keys(r.gaps))
	for _, e := range r.accepted {
		if r.finished[e] {
			continue
		}
		all++
		if !slices.ContainsFunc(gaps, func(g protocol.Gap) bool {
			if g.To == 0 { // the extent is unknown
				return g.Topic == e.topic || strings.Contains(g.Topic, "*")
			}
			return g.Topic == e.topic && g.Epoch == e.epoch && g.From <= e.offset && e.offset <= g.To
		}) {
			silent++
		}
	}
	return all, max(0, silent-r.lostLetters-len(r.unnamed))
}

// addReader registers a reader, with default settings, for the topics below app.GROUP.
func (c *finiteCluster) addReader(kind readerKind, group string) *accountedReader {
	c.Helper()
	r := &accountedReader{
		kind: kind, prefix: "app." + group, id: fmt.Sprint("reader", len(c.readers)), status: http.StatusOK,
		finished: map[eventAt]bool{}, gaps: map[protocol.Gap]bool{}, unnamed: map[[2]uint64]bool{},
	}
	c.readers = append(c.readers, r)
	topics := []string{r.prefix + ".*"}
	switch kind {
	case wildcardConsumer:
		topics = []string{"*." + group + ".*"}
	case disabledWebhook:
		r.status = http.StatusGone
	case abandonedWebhook:
		r.status = http.StatusServiceUnavailable
	}
	if kind.isConsumer() {
		_, err := c.api.Admin().PutConsumer(c.Context(), r.id, protocol.ConsumerSpec{Topics: topics})
		c.must(err)
		return r
	}
	c.endpoints.Handle("/"+r.id, r)
	hook, err := c.api.Admin().AddWebhook(c.Context(), protocol.WebhookSpec{URL: "http://" + witnessEndpoint + "/" + r.id, Topics: topics})
	if r.id = hook.ID; err == nil && kind == pausedWebhook {
		_, err = c.api.Admin().PauseWebhook(c.Context(), r.id)
	}
	c.must(err)
	return r
}

func (c *finiteCluster) noteAccepted(e eventAt) {
	for _, r := range c.readers {
		if strings.HasPrefix(e.topic, r.prefix+".") {
			r.note(func() { r.accepted = append(r.accepted, e) })
		}
	}
}

// readReports takes note of the new dead letters, and of the gaps in the state topics.
func (c *finiteCluster) readReports() {
	c.Helper()
	topics := []string{"$webhook.state", "$consumer.state", protocol.WebhookDeadPrefix + "*", protocol.ConsumerDeadPrefix + "*"}
	for more := true; more; {
		page, err := c.api.History(c.Context(), topics, c.reports, 1000)
		c.must(err)
		for _, r := range c.readers {
			r.note(func() { r.takeReports(page) })
		}
		c.reports, more = page.Cursor, len(page.Events)+len(page.Gaps) > 0
	}
}

func (r *accountedReader) takeReports(page client.Page) {
	for _, g := range page.Gaps {
		if g.Topic == protocol.WebhookDeadPrefix+r.id && g.To > r.lastLetter {
			r.lostLetters, r.lastLetter = r.lostLetters+int(g.To-r.lastLetter), g.To
		}
	}
	for _, e := range page.Events {
		var state struct {
			Webhook, Consumer   string
			Gap                 *protocol.Gap
			Partition, Position uint64
		}
		switch {
		case strings.HasSuffix(e.Topic, ".dead."+r.id):
			r.finished[parseEventAt(func(name string) string { return e.Headers["pushd-dead-"+name] })], r.lastLetter = true, e.Offset
		case !strings.HasSuffix(e.Type, ".gap") || json.Unmarshal(e.Data, &state) != nil || state.Webhook+state.Consumer != r.id:
		case state.Gap != nil:
			r.gaps[*state.Gap] = true
		default:
			r.unnamed[[2]uint64{state.Partition, state.Position}] = true
		}
	}
}

// runWorker finishes the jobs that a consumer has ready.
func (c *finiteCluster) runWorker(r *accountedReader) {
	c.Helper()
	for {
		pulled, err := c.api.Pull(c.Context(), r.id, client.PullOptions{Limit: protocol.MaxPullEvents})
		if c.must(err); len(pulled.Events)+len(pulled.Gaps) == 0 {
			return
		}
		var receipts []string
		for _, e := range pulled.Events {
			receipts = append(receipts, e.Receipt)
			r.note(func() { r.finished[eventAt{e.Topic, e.Epoch, e.Offset}] = true })
		}
		if len(receipts) > 0 {
			_, err = c.api.Ack(c.Context(), r.id, receipts)
			c.must(err)
		}
	}
}

// catchUp brings a reader back, waits until every event is accounted for, and returns how many were lost with a gap.
func (c *finiteCluster) catchUp(r *accountedReader) (lost int) {
	c.Helper()
	if !r.kind.isConsumer() {
		r.note(func() { r.status = http.StatusOK })
		_, err := c.api.Admin().ResumeWebhook(c.Context(), r.id)
		c.must(err)
	}
	for began := time.Now(); ; time.Sleep(time.Second) {
		lag := c.lagOf(r)
		c.readReports()
		lost, silent := r.missing()
		if lag == 0 && silent == 0 {
			c.Logf("the %s lost %d of %d events; %d gaps name no topic, and %d dead letters were cut", r.kind, lost, len(r.accepted), len(r.unnamed), r.lostLetters)
			return lost
		}
		if time.Since(began) > 2*time.Minute {
			c.Fatalf("the %s has a lag of %d, and lacks %d of %d events without a gap", r.kind, lag, silent, len(r.accepted))
		}
		if r.kind.isConsumer() {
			c.runWorker(r)
		}
	}
}

func (c *finiteCluster) lagOf(r *accountedReader) uint64 {
	c.Helper()
	if r.kind.isConsumer() {
		consumer, err := c.api.Admin().Consumer(c.Context(), r.id)
		c.must(err)
		return consumer.Lag.Events
	}
	hook, err := c.api.Admin().Webhook(c.Context(), r.id)
	c.must(err)
	return hook.Lag.Events
}

func (c *finiteCluster) wantNoLoss(r *accountedReader) {
	c.Helper()
	if lost := c.catchUp(r); lost > 0 {
		c.Errorf("the %s lost %d of %d events, want none", r.kind, lost, len(r.accepted))
	}
}
