package simulation

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	followsWithin  = 5 * time.Second // the next event, after a removal
	slowRequest    = 4 * time.Second
	pushRetryAfter = 90 * time.Second
)

// removalEndpoints are a push service that is always unavailable, a webhook that rejects some events, a slow one that
// rejects all, and one that has all dead-lettered.
type removalEndpoints struct {
	mu       sync.Mutex // guards what follows
	rejected map[string]bool
	requests map[string]int // by the body for a webhook, and by the path for a device
}

type endpointsTransport struct {
	*removalEndpoints
	others http.RoundTripper
}

// install gives a node Web Push, and routes its requests to the hosts below test.
func (e *removalEndpoints) install(s *sim, c *Config) {
	c.WebPushKeyFile, c.WebPushSubject, c.WebPushAllowHosts = filepath.Join(s.dir, "webpush.key"), "mailto:ops@example.com", []string{"push.test"}
	s.wrong(os.WriteFile(c.WebPushKeyFile, []byte(pushKey), 0o600))
	c.Machine.Endpoints = endpointsTransport{e, c.Machine.Endpoints}
}

func (t endpointsTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Host, ".test") {
		return t.others.RoundTrip(r)
	}
	body, _ := io.ReadAll(r.Body) // it is in memory
	response := &http.Response{StatusCode: http.StatusInternalServerError, Header: http.Header{}, Body: http.NoBody}
	switch r.URL.Host {
	case "push.test":
		t.count(filepath.Base(r.URL.Path))
		response.StatusCode = http.StatusServiceUnavailable
		response.Header.Set("Retry-After", fmt.Sprint(pushRetryAfter.Seconds()))
	case "dead.test":
		response.StatusCode = http.StatusBadRequest
		response.Header.Set("Webhook-Delivery", "abort-message")
	case "slow.test":
		t.count(string(body))
		time.Sleep(slowRequest)
	default:
		if rejected := t.count(string(body)); !rejected {
			response.StatusCode = http.StatusOK
		}
	}
	return response, nil
}

func (e *removalEndpoints) count(key string) (rejected bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.requests[key]++
	return e.rejected[key]
}

func (e *removalEndpoints) received(key string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.requests[key]
}

func (e *removalEndpoints) reject(body string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rejected[body] = true
}

// removalWaits has events wait for their next attempt throughout a step of a history, and then removes them.
type removalWaits struct {
	*removalModel
	endpoints *removalEndpoints
	api       *client.Client
	pushed    map[string]int // requests to each device until its event was removed
	lastEnd   time.Time      // of such a wait
}

func newRemovalWaits(m *removalModel, endpoints *removalEndpoints) *removalWaits {
	w := &removalWaits{removalModel: m, endpoints: endpoints, api: m.apiAt(host(edgeNode) + ":7340"), pushed: map[string]int{}}
	for name, spec := range map[string]protocol.ConsumerSpec{
		"jobs":                   {Topics: []string{"job.*"}, Ordering: "ordered"},
		protocol.WebPushConsumer: {Topics: []string{"notice.*"}},
	} {
		_, err := w.api.Admin().PutConsumer(m.Context(), name, spec)
		m.wrong(err)
	}
	for _, spec := range []protocol.WebhookSpec{
		{URL: "http://jobs.test", Topics: []string{"job.*"}, Ordering: "ordered"},
		{URL: "http://slow.test", Topics: []string{"slow.*"}, MaxAttempts: 1},
	} {
		_, err := w.api.Admin().AddWebhook(m.Context(), spec)
		m.wrong(err)
	}
	return w
}

// begin makes a job and a notification fail. The returned function removes them.
func (w *removalWaits) begin(step int) (end func()) {
	device := fmt.Sprint("notice.", step)
	subscription := protocol.PushSubscription{Endpoint: "https://push.test/" + device}
	w.wrong(json.Unmarshal([]byte(pushKeys), &subscription.Keys))
	_, err := w.api.RegisterDevice(w.Context(), device, subscription)
	w.wrong(err)
	notice := w.publish(device)
	w.endpoints.reject((&trackedEvent{serial: len(w.tracked)}).marker())
	failed := w.publish(fmt.Sprint("job.", step))
	next := w.publish(failed.topic)
	failed.reserved, next.reserved = true, true
	_, err = w.api.Nack(w.Context(), "jobs", w.pull(failed, time.Minute), client.NackOptions{Delay: 6 * time.Hour})
	w.wrong(err)
	w.within(2*time.Minute, "a long backoff", func() bool { return w.endpoints.received(failed.marker()) >= 3 })
	return func() {
		w.endJob(failed, next)
		w.remove(notice)
		time.Sleep(time.Second) // for a request that had begun
		w.pushed[device], w.lastEnd = w.endpoints.received(device), time.Now()
		w.removeDuringLastAttempt(step)
	}
}

// pull returns the receipt of a job, which must be the only one.
func (w *removalWaits) pull(e *trackedEvent, limit time.Duration) (receipts []string) {
	w.within(limit, "a lease of "+e.marker(), func() bool {
		got, err := w.api.Pull(w.Context(), "jobs", client.PullOptions{Limit: 10})
		w.wrong(err)
		for _, job := range got.Events {
			receipts = append(receipts, job.Receipt)
			if string(job.Data) != e.marker() {
				w.wrong(fmt.Errorf("a worker got %s, want %s", job.Data, e.marker()))
			}
		}
		return receipts != nil
	})
	return receipts
}

func (w *removalWaits) endJob(failed, next *trackedEvent) {
	got, err := w.api.Pull(w.Context(), "jobs", client.PullOptions{Limit: 10})
	if err != nil || len(got.Events)+w.endpoints.received(next.marker()) > 0 {
		w.wrong(fmt.Errorf("%s has overtaken a failed job, or the pull failed: %v", next.marker(), err))
	}
	w.remove(failed)
	if failed.deleted {
		next = w.publish(failed.topic)
	}
	removed := time.Now()
	_, err = w.api.Ack(w.Context(), "jobs", w.pull(next, followsWithin))
	w.wrong(err)
	w.within(followsWithin-time.Since(removed), "a request with "+next.marker(), func() bool { return w.endpoints.received(next.marker()) > 0 })
}

func (w *removalWaits) removeDuringLastAttempt(step int) {
	e := w.publish(fmt.Sprint("slow.", step))
	w.within(time.Minute, "a request with "+e.marker(), func() bool { return w.endpoints.received(e.marker()) > 0 })
	w.remove(e)
	time.Sleep(slowRequest)
}

// remove erases an event, deletes its topic, or does both.
func (w *removalWaits) remove(e *trackedEvent) {
	how := w.choice.IntN(3)
	if how != 0 {
		w.erase(e)
	}
	if how != 1 {
		w.deleteTopic(e.topic)
	}
}

// wantNoCopies checks that no device and no system topic has got a removed event.
func (w *removalWaits) wantNoCopies() {
	time.Sleep(time.Until(w.lastEnd.Add(pushRetryAfter)))
	for device, before := range w.pushed {
		if got := w.endpoints.received(device); got != before || got == 0 {
			w.wrong(fmt.Errorf("%s has had %d requests, and %d before its event was removed", device, got, before))
		}
	}
	seen, _ := w.read(w.api, "earliest", "$webpush.**", "$webhook.**", "$consumer.**")
	for at, text := range seen {
		isCopy := func(e *trackedEvent) bool { return e.isRemoved() && strings.Contains(text, e.marker()) }
		if slices.ContainsFunc(w.tracked, isCopy) {
			w.wrong(fmt.Errorf("a system topic has the removed event %s at %v", text, at))
		}
	}
}
