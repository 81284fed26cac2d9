//go:build ci

package memory

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

const (
	scheduledTopics = 12
	busyTopics      = 1000
	largeTopics     = 6
)

var (
	padding    = strings.Repeat("n", 225)
	largeEvent = strings.Repeat("x", 1<<20)

	compressedEvent = compress(largeEvent)
)

func compress(text string) string {
	var compressed strings.Builder
	w := gzip.NewWriter(&compressed)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return compressed.String()
}

func longTopic(n int64) string { return fmt.Sprintf("flood.%s.%d", padding, n) }

// createTopics stores an event in so many topics, before a node is full.
func (s *site) createTopics(prefix string, count int) {
	s.Helper()
	var batch strings.Builder
	for i := range count {
		fmt.Fprintf(&batch, `{"topic":"%s.%d","data":1}`+"\n", prefix, i)
	}
	node := s.processes[0]
	node.Wait("topics below "+prefix, func() error {
		_, body, err := node.Do(s.Context(), http.MethodPost, "/v1/events", batch.String(), "Content-Type", "application/x-ndjson")
		if err == nil && strings.Count(string(body), `"epoch"`) < count {
			err = fmt.Errorf("%.300s", body)
		}
		return err
	})
}

// createExistingTopics creates those to which the loads publish.
func (s *site) createExistingTopics() {
	s.createTopics("busy", busyTopics)
	s.createTopics("jobs", busyTopics)
	s.createTopics("large", largeTopics)
}

var longTopics = load{name: "long topics", clients: 2, step: func(ctx context.Context, s *site) {
	s.publish(ctx, 1000, func(n int64) string { return fmt.Sprintf(`{"topic":%q,"data":1}`, longTopic(n)) })
}}

var uuidTopics = load{name: "topics with UUIDs", clients: 2, step: func(ctx context.Context, s *site) {
	s.publish(ctx, 1000, func(n int64) string {
		return fmt.Sprintf(`{"topic":"flood.%08x-0000-4000-8000-%012x","id":"%d","data":1}`, rand.Uint32(), n, n)
	})
}}

var scheduledEvents = load{name: "scheduled events", clients: 2, step: func(ctx context.Context, s *site) {
	s.publish(ctx, 100, func(n int64) string {
		return fmt.Sprintf(`{"topic":"later.%d","delay":"24h","data":%q}`, n%scheduledTopics, largeEvent[:6000])
	})
}}

var eventIDs = load{name: "ids", clients: 2, step: func(ctx context.Context, s *site) {
	s.publish(ctx, 1000, func(n int64) string { return fmt.Sprintf(`{"topic":"busy.%d","id":"%d","data":1}`, n%busyTopics, n) })
}}

var producers = load{name: "producers", clients: 8, step: func(ctx context.Context, s *site) {
	topic := rand.N(busyTopics)
	s.publish(ctx, 64, func(int64) string { return fmt.Sprintf(`{"topic":"busy.%d","data":1}`, topic) },
		"Pushd-Producer", fmt.Sprint("p", s.serial.Add(1)), "Pushd-Producer-Epoch", "1", "Pushd-Producer-Seq", "0")
}}

var largeEvents = load{name: "large events", clients: 64, step: func(ctx context.Context, s *site) {
	s.call(ctx, http.MethodPost, fmt.Sprintf("/v1/topics/large.%d/events", rand.N(largeTopics)), largeEvent)
}}

var spreadEvents = load{name: "large events in all partitions", clients: 64, step: func(ctx context.Context, s *site) {
	s.call(ctx, http.MethodPost, fmt.Sprintf("/v1/topics/busy.%d/events", rand.N(busyTopics)), largeEvent)
}}

var compressedEvents = load{name: "compressed events", clients: 64, step: func(ctx context.Context, s *site) {
	s.call(ctx, http.MethodPost, fmt.Sprintf("/v1/topics/large.%d/events", rand.N(largeTopics)), compressedEvent, "Content-Encoding", "gzip")
}}

var coldReads = load{name: "cold reads", clients: 16, step: func(ctx context.Context, s *site) {
	pattern := []string{"flood.**", "busy.*", "large.*"}[rand.N(3)]
	_, _, _ = s.anyNode().Do(ctx, http.MethodGet, "/v1/events?after=earliest&limit=1000&topic="+pattern, "")
	time.Sleep(100 * time.Millisecond)
}}

var deletions = load{name: "deletions", clients: 1, step: func(ctx context.Context, s *site) {
	s.call(ctx, http.MethodDelete, "/v1/topics/"+longTopic(1+rand.N(s.serial.Load()+1)), "")
}}

var backups = load{name: "backups", clients: 1, step: func(ctx context.Context, s *site) {
	file := filepath.Join(s.TempDir(), "backup")
	_ = exec.CommandContext(ctx, harness.Binary, "snapshot", "save", "--server", s.anyNode().URL(""), file).Run() // it need not finish
	time.Sleep(time.Second)
}}

func publishJobs(ctx context.Context, s *site) {
	s.publish(ctx, 1000, func(n int64) string {
		return fmt.Sprintf(`{"topic":"jobs.%d","data":"twenty bytes of data"}`, n%busyTopics)
	})
	time.Sleep(500 * time.Millisecond)
}

// failingWebhooks with one attempt store a dead letter for each event.
func failingWebhooks(count, attempts int) load {
	return load{name: fmt.Sprintf("%d webhooks with %d attempts", count, attempts), clients: 1, step: publishJobs, finish: removeWebhooks, prepare: func(s *site) {
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusInternalServerError)
		}))
		s.Cleanup(endpoint.Close)
		node := s.processes[0]
		for range count {
			node.Change(http.MethodPost, "/v1/webhooks", fmt.Sprintf(`{"url":%q,"topics":["jobs.*"],"max_attempts":%d}`, endpoint.URL, attempts))
		}
	}}
}

func removeWebhooks(s *site) {
	node := s.processes[0]
	for more := true; more; {
		var list protocol.WebhookList
		node.Wait("the webhooks", func() error { return node.GetJSON("/v1/webhooks", &list) })
		for _, hook := range list.Webhooks {
			node.Remove("/v1/webhooks/" + hook.ID)
		}
		more = len(list.Webhooks) > 0
	}
}

const leasingConsumers = 50

// leases pulls jobs and never finishes them.
var leases = load{
	name: "leases", clients: 4,
	prepare: func(s *site) {
		for i := range leasingConsumers {
			s.processes[0].Put(fmt.Sprint("/v1/consumers/c", i), `{"topics":["jobs.*"],"after":"earliest","lease":"1h"}`)
		}
	},
	finish: func(s *site) {
		for i := range leasingConsumers {
			s.processes[0].Remove(fmt.Sprint("/v1/consumers/c", i))
		}
	},
	step: func(ctx context.Context, s *site) {
		if rand.N(leasingConsumers) == 0 {
			publishJobs(ctx, s)
		}
		_, _, _ = s.anyNode().Do(ctx, http.MethodPost, fmt.Sprintf("/v1/consumers/c%d/pull", rand.N(leasingConsumers)), `{"limit":100}`)
		time.Sleep(10 * time.Millisecond)
	},
}
