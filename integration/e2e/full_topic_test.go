//go:build ci

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const inboundToken = "a-secret-of-sufficient-length"

// The edge node leads nothing, so each refusal crosses the network.
func TestEveryWayOfPublishingHandlesAFullTopic(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	file := filepath.Join(t.TempDir(), "sources.yaml")
	harness.WriteFile(t, file, "- &all {name: jobs, topic: jobs.source, scheme: token, header: X-Token, id_header: X-Id, secrets: ["+inboundToken+"]}\n- {<<: *all, name: brief, topic: brief}\n- {<<: *all, name: shop, topic: shop}\n")
	args := []string{"--sources-file", file, "--pusher-app", "app:app-key:app-secret"}
	full := harness.StartNode(t, "full", args...)
	edge := harness.StartNode(t, "edge", append([]string{"join", full.Gossip, "--role", "edge"}, args...)...)
	for _, pattern := range []string{"jobs.**", "pusher.app.private-jobs"} {
		edge.Put("/v1/policies/"+pattern, `{"max_events":1,"when_full":"reject"}`)
	}
	edge.Put("/v1/consumers/idle", `{"topics":["jobs.http","jobs.source","pusher.app.private-jobs"]}`)
	for _, topic := range []string{"jobs.http", "jobs.source", "pusher.app.private-jobs"} {
		edge.Store(topic, "first", "Pushd-Event-Id", "first")
	}
	refusesRequests(t, edge)
	refusesOnSockets(t, edge)
	refusesPusher(pusherApp{t, "app", edge})
	wantFit(t, "a source", deliverTo(edge, "jobs", "1"), `503 …"code":"overloaded"…backlog_full…`)
	_, rejections := full.Ask(http.MethodGet, "/v1/rejections", "")
	for _, want := range []string{`"backlog_full"…"transport":"http"…`, `"backlog_full"…"transport":"websocket"…`, `"source":"jobs"`} {
		wantFit(t, "the rejections", rejections, "…"+want+"…")
	}
	if !edge.HasMetric(`pushd_refusals_total{code="backlog_full"} 6`) {
		_, metrics := edge.Ask(http.MethodGet, "/metrics", "")
		t.Errorf("got %v, want 6 refusals with backlog_full", strings.SplitN(metrics[strings.Index(metrics, "pushd_refusals"):], "\n", 8)[:7])
	}
	storesResendOnce(t, full, edge)
	storesEachBodyOnce(t, full, edge)
	keepsProducersOrder(t, edge)
}

func wantFit(t *testing.T, what, got, want string) {
	t.Helper()
	if got = strings.TrimSpace(got); !fitsEllipses(got, want) {
		t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

func postTo(p *harness.Process, path, body string, header ...string) string {
	status, response, err := p.Do(p.T.Context(), http.MethodPost, path, body, header...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", status, response)
}

func deliverTo(p *harness.Process, source, id string) string {
	return postTo(p, "/v1/sources/"+source, "body", "X-Token", inboundToken, "X-Id", id)
}

func refusesRequests(t *testing.T, p *harness.Process) {
	const path, refused = "/v1/topics/jobs.http/events", `"code":"backlog_full"…"retry_after_ms":1000`
	wantFit(t, "a small event", postTo(p, path, "x"), "429 …"+refused+"…")
	wantFit(t, "a large event", postTo(p, path, strings.Repeat("x", 200<<10)), "429 …"+refused+"…")
	wantFit(t, "a duplicate", postTo(p, path, "x", "Pushd-Event-Id", "first"), `200 …"duplicate":true…`)
	wantFit(t, "an ephemeral event", postTo(p, path, "x", "Pushd-Ack", "none"), "202 …")
	batch := `[{"topic":"jobs.http","data":1},{"topic":"jobs.free","data":2},{"topic":"jobs.http","data":3}]`
	wantFit(t, "a batch", postTo(p, "/v1/events", batch), "207 …"+refused+`…"topic":"jobs.free","offset":1…`+refused+"…")
}

func refusesOnSockets(t *testing.T, p *harness.Process) {
	conn, _, _, err := ws.Dialer{Protocols: []string{"pushd.v1.json"}}.Dial(t.Context(), "ws://"+p.Client+"/v1/events")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.ReadyWithin))
	for _, c := range [][2]string{{"jobs.http", `…"code":"backlog_full"…"retry_after_ms":1000…`}, {"jobs.free", `…"published"…`}} {
		_ = wsutil.WriteClientText(conn, fmt.Appendf(nil, `{"id":1,"publish":{"topic":%q,"data":1}}`, c[0]))
		reply, _ := wsutil.ReadServerText(conn)
		wantFit(t, "a WebSocket", string(reply), c[1])
	}
}

func refusesPusher(a pusherApp) {
	a.want("/events", `{"name":"e","data":"1","channel":"private-jobs"}`, "429 …backlog_full…")
	a.want("/events", `{"name":"e","data":"1","channels":["private-jobs","open"]}`, "503 …1 of 2 events…backlog_full…")
	a.want("/batch_events", `{"batch":[{"name":"e","data":"1","channel":"private-jobs"}]}`, "429 …backlog_full…")
	sender, receiver := a.connect("private-jobs"), a.connect("private-jobs")
	sender.send(`{"event":"client-typing","channel":"private-jobs","data":"1"}`)
	receiver.expect("client-typing private-jobs…")
}

func storesResendOnce(t *testing.T, full, edge *harness.Process) {
	edge.Put("/v1/policies/brief", `{"max_events":1}`)
	for round := range 3 {
		wantFit(t, "a delivery", deliverTo(edge, "brief", "7"), `200 {"duplicate":false,"id":"brief/7"}`)
		wantFit(t, "its retry", deliverTo(full, "brief", "7"), `200 {"duplicate":true,"id":"brief/7"}`)
		if got := edge.Store("brief", "displaces it").Offset; got != uint64(2*round+2) {
			t.Errorf("got offset %d after delivery %d, want one stored copy of each", got, round+1)
		}
	}
}

// storesEachBodyOnce repeats an id with other bodies, while the first event falls far behind.
func storesEachBodyOnce(t *testing.T, full, edge *harness.Process) {
	deliver := func(p *harness.Process, body string) string {
		return postTo(p, "/v1/sources/shop", body, "X-Token", inboundToken, "X-Id", "7")
	}
	wantFit(t, "the first body", deliver(edge, "one"), `200 {"duplicate":false,"id":"shop/7"}`)
	wantFit(t, "the second body", deliver(edge, "two"), `200 {"duplicate":false,"id":"shop/7/…"}`)
	for range 3 {
		batch := "[" + strings.Repeat(`{"topic":"shop","data":1},`, 999) + `{"topic":"shop","data":1}]`
		wantFit(t, "other events", postTo(full, "/v1/events", batch), "20…")
	}
	wantFit(t, "the third body", deliver(edge, "three"), `200 {"duplicate":false,"id":"shop/7/…"}`)
	for _, p := range []*harness.Process{full, edge} {
		wantFit(t, "a retry of the first", deliver(p, "one"), `200 {"duplicate":true,"id":"shop/7"}`)
		wantFit(t, "a retry of the second", deliver(p, "two"), `200 {"duplicate":true,"id":"shop/7/…"}`)
	}
}

// keepsProducersOrder sends each sequence number while the earlier ones await room.
func keepsProducersOrder(t *testing.T, p *harness.Process) {
	p.Put("/v1/consumers/slow", `{"topics":["jobs.producer"]}`)
	p.Store("jobs.producer", "first")
	refused := make(chan struct{}, 100)
	c, err := client.New(client.Options{Servers: []string{p.URL("")}, MaxWait: harness.ReadyWithin, OnBacklogFull: func(error) bool { refused <- struct{}{}; return true }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var calls sync.WaitGroup
	for seq := range uint64(3) {
		calls.Go(func() {
			r, err := c.PublishEvent(t.Context(), client.Event{Topic: "jobs.producer"}, client.PublishOptions{Producer: &protocol.Producer{ID: "p", Seq: seq}})
			if err != nil || r.Offset != seq+2 {
				t.Errorf("sequence number %d: got offset %d, %v, want offset %d", seq, r.Offset, err, seq+2)
			}
		})
		<-refused
	}
	p.Change(http.MethodDelete, "/v1/consumers/slow", "")
	calls.Wait()
}
