package dispatch

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestWaitingForAConnectionCostsNoAttempt(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		const refusals = 2 * breakerFailures
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			if r.n <= refusals {
				return 0, nil, ErrNoConnection
			}
			return http.StatusOK, nil, nil
		})
		w := c.create(protocol.WebhookSpec{MaxAttempts: 1})
		c.publish("a", "1")
		time.Sleep((refusals + 1) * readRetry)
		got := c.network.requests("a.example")
		if len(got) != refusals+1 {
			t.Fatalf("got %d requests, want %d", len(got), refusals+1)
		}
		if attempt := got[refusals].header.Get("Pushd-Attempt"); attempt != "1" {
			t.Errorf("got attempt %s, want 1", attempt)
		}
		c.wantLag(w.ID, 0)
	})
}

func TestAnOwnerGainsNothingFromTheAllowList(t *testing.T) {
	server, reached := inner(t)
	byName := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	c := newCluster(t, 1, Options{NoVerify: true, AllowHTTP: true})
	defer c.close()
	d := New(Options{Broker: c.broker, Node: &node{c: c}, NoVerify: true, AllowHTTP: true, AllowHosts: []string{"localhost"}})
	defer d.Close()
	if _, err := d.Create(t.Context(), protocol.WebhookSpec{URL: server.URL, Topics: []string{"a"}}); err == nil {
		t.Errorf("got a webhook for %s, which is not listed", server.URL)
	}
	w, err := d.Create(t.Context(), protocol.WebhookSpec{URL: byName, Topics: []string{"a"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, owner := range []string{"", "ann", ""} { // the first leaves an idle connection
		if _, err := c.Patch(t.Context(), w.ID, protocol.WebhookPatch{Owner: &owner}); err != nil {
			t.Fatal(err)
		}
		if got, err := d.Test(t.Context(), w.ID); err != nil || got.Delivered != (owner == "") {
			t.Errorf("owner %q: got %+v, %v", owner, got, err)
		}
	}
	if got := reached.Load(); got != 2 {
		t.Errorf("got %d requests, want 2", got)
	}
}

func TestAnOriginIsValidated(t *testing.T) {
	for text, valid := range map[string]bool{"": true, "Events.example.com ": true, "https://a.example": false, "a b": false, "a\r\nb": false, "*": false} {
		if err := CheckOrigin(text); (err == nil) != valid {
			t.Errorf("origin %q: got %v, want valid = %v", text, err, valid)
		}
	}
}

// inner is a service on this machine that must not be reached.
func inner(t *testing.T) (server *httptest.Server, reached *atomic.Int32) {
	reached = new(atomic.Int32)
	server = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	t.Cleanup(server.Close)
	return server, reached
}
