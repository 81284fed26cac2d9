//go:build ci

package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const clientsSecret = "a-secret-of-more-than-thirty-two-bytes"

// clientsToken returns a token with all permissions on a pattern. A rate of 0 is unlimited.
func clientsToken(sub, pattern string, rate int) string {
	claims := jwt.MapClaims{"sub": sub, "info": "trusted", "iat": time.Now().Unix(), "exp": time.Now().Unix() + 3600, "cap": map[string][]string{pattern: {"*"}}}
	if sub == "admin" {
		claims["cap"] = map[string][]string{"**": {"*"}, "$cluster": {"admin"}, "$topics": {"admin"}, "$revocations": {"admin"}}
	}
	if rate > 0 {
		claims["rate"] = rate
	}
	text, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(clientsSecret))
	return text
}

// clientCheck runs the steps of one scenario against a node.
type clientCheck struct {
	*testing.T
	node *harness.Process
}

func (c clientCheck) ok(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c clientCheck) admin(method, path, body string) {
	c.Helper()
	if status, text := c.node.Ask(method, path, body); status >= 300 {
		c.Fatalf("%s %s: got %d %s", method, path, status, text)
	}
}

// connect returns a client whose first token lacks all permissions that it needs.
func (c clientCheck) connect(sub string, rate int, calls *atomic.Int32) *client.Client {
	made, err := client.New(client.Options{Servers: []string{c.node.URL("")}, Token: clientsToken(sub, "none", 0), GetToken: func(context.Context) (string, error) {
		calls.Add(1)
		return clientsToken(sub, "**", rate), nil
	}})
	c.ok(made, err)
	c.Cleanup(made.Close)
	return made
}

func TestBothClientsUseTheApplicationFeaturesOfACluster(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	if err := os.WriteFile(key, []byte(clientsSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := harness.NewNodes(t, 3, "--auth-hs256-key-file", key, "--auth-public", "public.**=sub,hist")
	for _, p := range nodes {
		p.Token = clientsToken("admin", "", 0)
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	for i, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll} {
		t.Run("go "+string(via), func(t *testing.T) { clientCheck{t, nodes[i%3]}.lifeOfATopic(via) })
	}
	t.Run("go publishing", func(t *testing.T) { clientCheck{t, nodes[1]}.publishing() })
	t.Run("go operator", func(t *testing.T) { clientCheck{t, nodes[1]}.disconnect() })
	t.Run("chromium", func(t *testing.T) { testClientPages(t, nodes) })
}

func (c clientCheck) lifeOfATopic(via client.Transport) {
	ctx, cancel := context.WithTimeout(c.Context(), harness.ReadyWithin)
	defer cancel()
	var calls atomic.Int32
	var got []string
	name := "go-" + string(via)
	user := c.connect(name, 0, &calls)
	publish := func(kind string) {
		c.ok(user.PublishEvent(ctx, client.Event{Topic: name, Type: kind}, client.PublishOptions{}))
	}
	sub, err := user.Subscribe(ctx, client.SubscribeOptions{
		Topics: []string{name}, Transport: via, PollEvery: 20 * time.Millisecond, Types: []string{"a.*"}, Presence: &client.Presence{},
		OnGap: func(g protocol.Gap) { got = append(got, string(g.Reason)) },
	})
	c.ok(sub, err)
	defer sub.Close()
	c.ok(nil, sub.SetStatus(json.RawMessage(`"away"`)))
	publish("skipped")
	publish("a.first")
	for e, err := range sub.All(ctx) {
		c.ok(e, err)
		switch got = append(got, strings.Replace(e.Sender, name, "me ", 1)+e.Type); e.Type {
		case "a.first":
			c.awaitStatus(name)
			c.admin(http.MethodDelete, "/v1/topics/"+name, "")
			publish("a.second")
		case "a.second":
			c.admin(http.MethodPost, "/v1/revocations", `{"sub":"`+name+`"}`)
			c.ok(user.End(ctx, name, nil))
		}
	}
	_, err = sub.Next(ctx)
	if want := []string{"me a.first", "deleted", "me a.second", "me pushd.end"}; !slices.Equal(got, want) || !errors.Is(err, client.ErrTopicEnded) || calls.Load() != 2 {
		c.Errorf("got %q, then %v, with %d new tokens; want %q, then the end, with 2", got, err, calls.Load(), want)
	}
	page, err := user.Read(ctx, client.ReadOptions{Topics: []string{name}, Before: "latest", Limit: 1})
	if err != nil || !page.HasOlder || page.Before != "2" || !page.Events[0].End {
		c.Errorf("got %+v, %v, want the end and an older page", page, err)
	}
}

func (c clientCheck) awaitStatus(topic string) {
	c.node.Wait("info and status", func() error {
		if _, body := c.node.Ask(http.MethodGet, "/v1/topics/"+topic+"/presence", ""); !strings.Contains(body, `"info":"trusted"`) || !strings.Contains(body, `"status":"away"`) {
			return fmt.Errorf("got %s", body)
		}
		return nil
	})
}

func (c clientCheck) publishing() {
	var calls atomic.Int32
	stored, err := c.connect("limited", 20, &calls).PublishBatch(c.Context(), slices.Repeat([]client.Event{{Topic: "limited"}}, 30))
	if err != nil || stored[29].Offset != 30 {
		c.Errorf("a batch above the burst: got %d results, %v, want 30", len(stored), err)
	}
	c.ok(c.connect("single", 0, &calls).Publish(c.Context(), "a", nil))
	publisher := c.connect("publisher", 0, &calls).Publisher()
	defer publisher.Close()
	c.ok(publisher.Publish(c.Context(), client.Event{Topic: "a"}))
}

func (c clientCheck) disconnect() {
	anonymous, err := client.New(client.Options{Servers: []string{c.node.URL("")}})
	c.ok(anonymous, err)
	sub, err := anonymous.Subscribe(c.Context(), client.SubscribeOptions{Topics: []string{"public.go"}, OnDisconnect: func(err error) { c.Fatalf("got a reconnect after %v", err) }})
	c.ok(sub, err)
	defer sub.Close()
	c.admin(http.MethodDelete, "/v1/connections/"+c.node.Connections("topic=public.go").Connections[0].ID, "")
	ctx, cancel := context.WithTimeout(c.Context(), harness.ReadyWithin)
	defer cancel()
	if _, err := sub.Next(ctx); protocol.CodeOf(err) != protocol.Disconnected {
		c.Errorf("got %v, want disconnected", err)
	}
}
