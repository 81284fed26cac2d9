package simulation

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	backupProxyAddr = "10.0.1.9:7340"
	backupPage      = 5    // events that the proxy lets a page have
	backupRequests  = 1000 // after which a backup counts as endless; one that is outrun reads its pages twice, plus its spare ones
)

// backupStage is a part of a backup, which its first request identifies.
type backupStage string

const (
	beforePending backupStage = "before the pending events"
	beforeTopics  backupStage = "before the topics"
	beforeReaders backupStage = "before the readers"
	duringRead    backupStage = "during the read" // after four pages
	beforeDead    backupStage = "before the dead letters"
)

// stalledBackup is a backup through a proxy, which holds one request back. Publishers outpace it, so it is never up to date.
type stalledBackup struct {
	*sim
	options    client.BackupOptions
	stage      backupStage
	beforePage func() // runs before each page of events, and must not end the test; may be nil
}

// apiAt returns an administrator's client of one address.
func (s *sim) apiAt(addr string) *client.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) }
	api, err := client.New(client.Options{Servers: []string{"http://" + addr}, Token: witness.AdminKey, Dial: dial, Timeout: time.Hour, MaxWait: time.Hour})
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(api.Close)
	return api
}

// save takes the backup at a node, and calls move while it is stalled.
func (b stalledBackup) save(node int, move func()) *bytes.Reader {
	b.Helper()
	b.publishOthers(node)
	listener, err := b.net.Listen(backupProxyAddr)
	if err != nil {
		b.Fatal(err)
	}
	stalled, done := make(chan struct{}), make(chan error, 1)
	moving, moved := context.WithCancel(b.Context())
	defer moved()
	server := http.Server{Handler: b.proxy(node, func() { close(stalled); <-moving.Done() })}
	go func() { _ = server.Serve(listener) }() // until Close
	defer server.Close()

	var file bytes.Buffer
	admin := b.apiAt(backupProxyAddr).Admin()
	go func() {
		_, err := admin.Backup(b.Context(), &file, b.options)
		done <- err
	}()
	select {
	case err := <-done:
		b.Fatalf("the backup returned %v, and did not stall %s", err, b.stage)
	case <-stalled:
	}
	move()
	moved()
	if err := <-done; err != nil {
		b.Fatal(err)
	}
	wantNoEventTwice(b.T, file.Bytes())
	return bytes.NewReader(file.Bytes())
}

func (b stalledBackup) proxy(node int, stall func()) http.HandlerFunc {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: host(node) + ":7340"})
	forward.Transport = b.outsider().Transport
	reached, requests, pages := map[backupStage]bool{}, 0, 0 // a backup sends one request at a time
	return func(w http.ResponseWriter, r *http.Request) {
		requests++
		if requests > backupRequests {
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write(wire.AppendProblem(nil, protocol.Forbidden.Errorf("the backup does not end")))
			return
		}
		if q := r.URL.Query(); r.URL.Path == "/v1/events" {
			pages++
			q.Set("limit", fmt.Sprint(backupPage))
			r.URL.RawQuery = q.Encode()
			b.publishOthers(node)
			if b.beforePage != nil {
				b.beforePage()
			}
		}
		stage := stageOf(r, reached, pages)
		if stage == b.stage && !reached[stage] {
			b.publishOthers(node)
			stall()
		}
		reached[stage] = true
		forward.ServeHTTP(w, r)
	}
}

func stageOf(r *http.Request, reached map[backupStage]bool, pages int) backupStage {
	switch path, prefix := r.URL.Path, r.URL.Query().Get("prefix"); {
	case path == "/v1/scheduled":
		return beforePending
	case path == "/v1/topics" && prefix == "":
		return beforeTopics
	case (path == "/v1/cluster/consumers" || path == "/v1/cluster/webhooks") && reached[beforeTopics]:
		return beforeReaders
	case path == "/v1/events" && pages > 4:
		return duringRead
	case path == "/v1/topics" && (prefix == protocol.ConsumerDeadPrefix || prefix == protocol.WebhookDeadPrefix):
		return beforeDead
	}
	return ""
}

// publishOthers stores three pages of events that no reader wants, in topics that a split separates.
func (b stalledBackup) publishOthers(node int) {
	list := make([]protocol.Publish, 3*backupPage)
	for i := range list {
		list[i].Event = protocol.Event{Topic: fmt.Sprint("other.", i), Data: []byte("x")}
	}
	for _, r := range b.node(node).Broker.PublishBatch(b.Context(), list) {
		if r.Err != nil {
			b.Errorf("publish during a backup: %v", r.Err)
		}
	}
}

func wantNoEventTwice(t *testing.T, file []byte) {
	t.Helper()
	saved := map[eventAt]bool{}
	err := wire.ReadSnapshot(bytes.NewReader(file), func(p wire.SnapshotPart) error {
		if p.Event == nil {
			return nil
		}
		at := eventAt{p.Event.Topic, p.Event.Epoch, p.Event.Offset}
		if saved[at] {
			t.Errorf("the backup has %v twice", at)
		}
		saved[at] = true
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// restoreIntoNewCluster replaces all nodes, and returns a client of one that does not lead.
func (s *sim) restoreIntoNewCluster(file *bytes.Reader) *client.Client {
	s.Helper()
	s.restartAhead(0, false)
	api := s.apiAt(host((s.leader()+1)%simFounders) + ":7340")
	if _, err := api.Admin().Restore(s.Context(), file, client.RestoreOptions{}); err != nil {
		s.Fatal(err)
	}
	return api
}
