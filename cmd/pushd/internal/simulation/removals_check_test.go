package simulation

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// seenEvents are descriptions of events by their places.
type seenEvents map[eventAt]string

func describeSeen(id, eventType string, data []byte, headers int) string {
	return fmt.Sprintf("%s of type %s with %s and %d headers", id, eventType, data, headers)
}

// wantExact compares events with the model. If they are complete, none may be missing.
func (m *removalModel) wantExact(where string, seen seenEvents, began time.Time, complete bool) {
	for _, e := range m.tracked {
		want := describeSeen(e.id(), e.marker(), []byte(e.marker()), 1)
		if e.erased {
			want = describeSeen(e.id(), protocol.ErasedType, []byte("{}"), 0)
		}
		got, found := seen[e.eventAt]
		switch must, may := e.fate(began); {
		case !found && must && complete:
			m.wrong(fmt.Errorf("%s lacks %s at %v", where, want, e.eventAt))
		case found && (!may || e.erased && strings.Contains(got, e.marker())):
			m.wrong(fmt.Errorf("%s has the removed event %s at %v", where, got, e.eventAt))
		case found && got != want:
			m.wrong(fmt.Errorf("%s has %s at %v, want %s", where, got, e.eventAt, want))
		}
	}
}

func (m *removalModel) read(api *client.Client, after string, topics ...string) (seen seenEvents, cursor string) {
	seen = seenEvents{}
	m.within(time.Minute, "a page that is up to date", func() bool {
		page, err := api.History(m.Context(), topics, after, 1000)
		if err != nil {
			m.Fatal(err)
		}
		for _, e := range page.Events {
			seen[eventAt{e.Topic, e.Epoch, e.Offset}] = describeSeen(e.ID, e.Type, e.Data, len(e.Headers))
		}
		after = page.Cursor
		return page.UpToDate
	})
	return seen, after
}

// wantReads reads everything at a node, and again from recent cursors, which its caches may serve.
func (m *removalModel) wantReads(node int) {
	api, where, began := m.apiAt(host(node)+":7340"), "a read at "+m.name(node), time.Now()
	defer api.Close()
	for _, after := range m.cursors {
		seen, _ := m.read(api, after, "chat.*")
		m.wantExact(where, seen, began, false)
	}
	seen, cursor := m.read(api, "earliest", "chat.*")
	others, _ := m.read(api, "earliest", "meter.*", "brief.*", "job.*", "notice.*", "slow.*")
	maps.Copy(seen, others)
	m.wantExact(where, seen, began, true)
	if node == edgeNode {
		m.cursors = append(m.cursors, cursor)
	}
	archived := 0
	for _, topic := range m.kept {
		info, err := m.node(node).Broker.Topic(m.Context(), topic)
		m.wrong(err)
		archived += int(info.Events)
	}
	if archived != m.events {
		m.wrong(fmt.Errorf("%s has %d events of the archive, want %d", m.name(node), archived, m.events))
	}
}

// wantBackup takes a backup during which every latest value is replaced.
func (m *removalModel) wantBackup(node int) {
	replaceAll := func() {
		for n := range removalTopics {
			m.publish(fmt.Sprint("meter.", n))
		}
	}
	replaceAll()
	began, oldest := time.Now(), slices.Clone(m.tracked[len(m.tracked)-removalTopics:])
	file, seen := stalledBackup{sim: m.sim, stage: duringRead}.save(node, replaceAll), seenEvents{}
	m.wrong(wire.ReadSnapshot(file, func(p wire.SnapshotPart) error {
		if e := p.Event; e != nil && !slices.Contains(m.kept, e.Topic) {
			seen[eventAt{e.Topic, e.Epoch, e.Offset}] = describeSeen(e.ID, e.Type, e.Data, len(e.Headers))
		}
		return nil
	}))
	for i, newest := range m.tracked[len(m.tracked)-removalTopics:] {
		if seen[oldest[i].eventAt] != "" { // the value at the start will do
			delete(seen, oldest[i].eventAt)
			seen[newest.eventAt] = describeSeen(newest.id(), newest.marker(), []byte(newest.marker()), 1)
		}
	}
	m.wantExact("the backup", seen, began, true)
}

// wantFilesErased waits for the passes. Quarantined files may stay for half an hour, which raftstore tests.
func (m *removalModel) wantFilesErased() {
	unerased := func() error {
		for _, path := range filesWith(m.dir, "marker-") {
			content, _ := os.ReadFile(path) // a file that is gone has none
			text := string(content)
			for _, e := range m.tracked {
				if e.isRemoved() && !strings.Contains(path, "quarantine") && strings.Contains(text, e.marker()) {
					return fmt.Errorf("a file has the removed event %s: %s", e.marker(), path)
				}
			}
		}
		return nil
	}
	for began := time.Now(); unerased() != nil && time.Since(began) < longestRest+erasedAfter; {
		time.Sleep(30 * time.Second)
	}
	m.wrong(unerased())
}

// removalRecipients are a webhook and a consumer of the chats, which get nothing before the end of a history.
type removalRecipients struct {
	webhook string

	mu        sync.Mutex // guards delivered
	delivered map[string]bool
}

func (r *removalRecipients) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body) // a part fails the comparison
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delivered[string(body)] = true
}

func (m *removalModel) addRecipients() (stop func()) {
	listener, err := m.net.Listen(witnessEndpoint)
	if err != nil {
		m.Fatal(err)
	}
	m.recipients.delivered = map[string]bool{}
	server := &http.Server{Handler: &m.recipients}
	go func() { _ = server.Serve(listener) }() // until Close
	admin, topics := m.apiAt(host(0)+":7340").Admin(), []string{"chat.*"}
	_, err = admin.PutConsumer(m.Context(), "chats", protocol.ConsumerSpec{Topics: topics})
	m.wrong(err)
	hook, err := admin.AddWebhook(m.Context(), protocol.WebhookSpec{URL: "http://" + witnessEndpoint, Topics: topics})
	m.wrong(err)
	_, err = admin.PauseWebhook(m.Context(), hook.ID)
	m.wrong(err)
	m.recipients.webhook = hook.ID
	return func() { _ = server.Close() }
}

func (m *removalModel) wantDeliveries() {
	api, pulled, want := m.apiAt(host(0)+":7340"), map[string]bool{}, map[string]bool{}
	for _, e := range m.tracked {
		if strings.HasPrefix(e.topic, "chat.") && !e.erased && !e.deleted {
			want[e.marker()] = true
		}
	}
	_, err := api.Admin().ResumeWebhook(m.Context(), m.recipients.webhook)
	m.wrong(err)
	m.within(time.Minute, "the end of both backlogs", func() bool {
		got, err := api.Pull(m.Context(), "chats", client.PullOptions{Limit: protocol.MaxPullEvents})
		m.wrong(err)
		for _, e := range got.Events {
			pulled[string(e.Data)] = true
			_, err = api.Ack(m.Context(), "chats", []string{e.Receipt})
			m.wrong(err)
		}
		consumer, err := api.Admin().Consumer(m.Context(), "chats")
		m.wrong(err)
		hook, err := api.Admin().Webhook(m.Context(), m.recipients.webhook)
		m.wrong(err)
		return consumer.Lag.Events+consumer.DeadLetters+hook.Lag.Events == 0
	})
	m.recipients.mu.Lock()
	defer m.recipients.mu.Unlock()
	for who, got := range map[string]map[string]bool{"consumer": pulled, "webhook": m.recipients.delivered} {
		if !maps.Equal(got, want) {
			m.wrong(fmt.Errorf("the %s got %v, want %v", who, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))))
		}
	}
}
