package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// guardedPair is two nodes that ask for tokens, and the files of their keys.
func guardedPair(t *testing.T) (nodes []*harness.Process, secrets, keys string) {
	t.Helper()
	dir := t.TempDir()
	secrets, keys = filepath.Join(dir, "auth.key"), filepath.Join(dir, "keys.jsonl")
	harness.MustRun(t, "keygen", secrets)
	if err := os.WriteFile(keys, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	nodes = harness.NewNodes(t, 2, "--auth-hs256-key-file", secrets, "--auth-keys-file", keys)
	nodes[0].Serve()
	nodes[1].Serve()
	return nodes, secrets, keys
}

// TestAnEventSourceOutlivesTheNodeOfItsTicket follows a topic at one node, kills
// that, and comes back to another, for which each ticket is more than 60 s old.
func TestAnEventSourceOutlivesTheNodeOfItsTicket(t *testing.T) {
	t.Parallel()
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	token := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "ann", "--cap", "a=sub,pub", "--cap", "$cluster=admin")
	nodes := harness.NewNodes(t, 3)
	nodes[0].Token = token
	for i, p := range nodes {
		if p.Config = (&node.Config{AuthHS256KeyFile: secrets}); i > 0 {
			p.Config.TicketTime = time.Nanosecond
		}
		p.Serve()
	}
	status, body := nodes[0].Ask(http.MethodPost, "/v1/tickets", "")
	var ticket protocol.Ticket
	if err := json.Unmarshal([]byte(body), &ticket); status != 201 || err != nil {
		t.Fatalf("got %d %s, want a ticket", status, body)
	}
	path := "/v1/topics/a/events?ticket=" + ticket.Ticket
	last := nodes[0].EventSource(path).Cursor
	nodes[0].Store("a", "meanwhile")
	nodes[0].WaitReplicas(3)
	nodes[0].Kill()
	if status, body := nodes[1].Ask(http.MethodGet, path, ""); status != 401 {
		t.Errorf("an old ticket without a position: got %d %s, want 401", status, body)
	}
	nodes[1].EventSource(path, "Last-Event-ID", last).Want("data: meanwhile")
}

func TestAReaderOutlivesItsTokensOverEachSystem(t *testing.T) {
	t.Parallel()
	nodes, secrets, _ := guardedPair(t)
	for _, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll} {
		t.Run(string(via), func(t *testing.T) {
			t.Parallel()
			topic := "out." + string(via)
			made := atomic.Int32{}
			c, err := client.New(client.Options{Servers: []string{nodes[0].URL(""), nodes[1].URL("")}, GetToken: func(context.Context) (string, error) {
				made.Add(1)
				return harness.MustRun(t, "token", "--key-file", secrets, "--sub", "ann", "--cap", "out.*=sub,pub", "--ttl", "3s"), nil
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyWithin)
			defer cancel()
			sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{topic}, Transport: via, After: mustPublish(ctx, t, c, topic)})
			if err != nil {
				t.Fatal(err)
			}
			defer sub.Close()
			for i, began := 0, time.Now(); time.Since(began) < 9*time.Second; i++ {
				mustPublish(ctx, t, c, topic)
				e, err := sub.Next(ctx)
				if err != nil || e.Offset != uint64(i+2) {
					t.Fatalf("after %v: got %+v, %v, want event %d", time.Since(began), e, err, i+2)
				}
			}
			if n := made.Load(); n < 2 || n > 40 {
				t.Errorf("%d tokens of 3 s were asked for in 9 s, want some", n)
			}
		})
	}
}

func mustPublish(ctx context.Context, t *testing.T, c *client.Client, topic string) (cursor string) {
	t.Helper()
	r, err := c.Publish(ctx, topic, []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	return r.Cursor
}

func TestAnAPIKeyWorksAtOnceAndEndsWithItsLine(t *testing.T) {
	t.Parallel()
	nodes, _, keys := guardedPair(t)
	key := harness.MustRun(t, "token", "--api-key", "--auth-keys-file", keys, "--sub", "reader", "--cap", "a=sub,pub", "--cap", "$cluster=admin")
	nodes[1].Token = key
	nodes[1].Wait("the new key", func() error { return nodes[1].Check("/v1/cluster") })
	c, err := client.New(client.Options{Servers: []string{nodes[1].URL("")}, Token: key})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyWithin)
	defer cancel()
	after := mustPublish(ctx, t, c, "a")
	mustPublish(ctx, t, c, "a")
	sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"a"}, After: after})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	if _, err := sub.Next(ctx); err != nil {
		t.Fatalf("got %v, want an event", err)
	}
	if err := os.WriteFile(keys, []byte("# none\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := sub.Next(ctx); protocol.CodeOf(err) != protocol.BadToken {
		t.Errorf("without its line: got %v, want %s", err, protocol.BadToken)
	}
	if _, talk, code := harness.Pushd(t, nil, "topics", "--server", nodes[1].URL("")); code != 5 || !strings.Contains(talk, "PUSHD_TOKEN") {
		t.Errorf("pushctl topics without a token: got exit code %d and %s, want 5 and what to do", code, talk)
	}
}

func TestTheLargestEventPassesBetweenNodes(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 2, "--max-event-bytes", strconv.Itoa(protocol.MaxEventBytes))
	data := strings.Repeat("x", protocol.MaxEventBytes)
	for _, p := range nodes {
		p.Store("big", data)
		if status, body := p.Ask(http.MethodPost, "/v1/topics/big/events", data+"x"); status != 413 || !strings.Contains(body, "--max-event-bytes") {
			t.Errorf("%s, one byte more: got %d %s, want 413 and the flag", p.Name, status, body)
		}
	}
	for _, p := range nodes {
		page := p.Newest("topic=big&after=-1")
		if len(page.Events) != 1 || page.Events[0].Offset != 2 || string(page.Events[0].Data) != strconv.Quote(data) {
			t.Errorf("%s: got %d events, want the second one, whole", p.Name, len(page.Events))
		}
	}
}
