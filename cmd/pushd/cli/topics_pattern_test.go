package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// storeTopics stores an event in each of n topics, whose names have a number. With a delay, the events are pending.
func storeTopics(t *testing.T, server, format string, n int, delay string) {
	t.Helper()
	for i := 0; i < n; {
		var batch []map[string]string
		for ; i < n && len(batch) < protocol.MaxBatchEvents; i++ {
			event := map[string]string{"topic": fmt.Sprintf(format, i), "data": "x"}
			if delay != "" {
				event["delay"] = delay
			}
			batch = append(batch, event)
		}
		body, _ := json.Marshal(batch)
		response, err := http.Post(server+"/v1/events", "application/json", strings.NewReader(string(body)))
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatalf("got %s, want 200", response.Status)
		}
	}
}

// wantRun runs a command line, and checks its exit code and what it writes to either stream.
func wantRun(t *testing.T, line string, wantCode int, parts ...string) {
	t.Helper()
	out, talk, code := runWithInput("y\n", line)
	if code != wantCode {
		t.Fatalf("%s: got exit code %d and %s, want %d", line, code, talk, wantCode)
	}
	for _, part := range parts {
		if !strings.Contains(out+talk, part) {
			t.Errorf("%s: got %s%s, want %q", line, out, talk, part)
		}
	}
}

// beforeDeletions returns a proxy that calls a function before the nth deletion, from 1. A code other than "" refuses it.
func beforeDeletions(t *testing.T, server string, before func(n int64) protocol.Code) string {
	target, _ := url.Parse(server)
	proxy := httputil.NewSingleHostReverseProxy(target)
	var deletions atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			if code := before(deletions.Add(1)); code != "" {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(code.Status())
				_, _ = fmt.Fprintf(w, `{"status":%d,"code":%q}`, code.Status(), code)
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return front.URL
}

func TestRemovingAPatternDeletesItsTopicsAndSparesTheRest(t *testing.T) {
	server := startNode(t)
	t.Setenv("PUSHD_SERVER", server)
	storeTopics(t, server, "t.acme.streams.%d", 1001, "")
	storeTopics(t, server, "t.acme.streams.%d", 1000, "1h")
	storeTopics(t, server, "t.acme.timer%d", 2, "1h") // on the second page of pending events
	spared := []string{"t.acme", "t.acme2", "t.acme2.a", "u.t.acme.a"}
	for _, topic := range spared {
		mustPushd(t, "", "publish", topic, "x")
		mustPushd(t, "", "publish", topic, "x", "--delay", "1h")
	}
	const all = "1003 topics with 1001 events and 1002 pending events"
	wantRun(t, "topics rm t.acme.**", exitUsage, "--force")
	wantRun(t, "topics rm t.acme* --force", exitUsage, "bad_topic")
	wantRun(t, "topics rm t.acme.** --dry-run --force", exitOK, "would delete "+all)
	wantRun(t, "topics rm t.acme.** --dry-run -o ndjson", exitOK, `{"events":1001,"topics":1003,"scheduled":1002}`)
	wantRun(t, "topics rm t.acme.* --dry-run", exitOK, "would delete 2 topics with 0 events")
	wantRun(t, "topics rm t.acme.** --force", exitOK, "deleted 1000 of 1003 topics", "deleted "+all, "devices")
	wantRun(t, "topics rm t.acme.** --force", exitOK, "no topic matches")
	for _, list := range []string{"topics", "scheduled"} {
		if out := mustPushd(t, "", list, "-o", "ndjson"); strings.Contains(out, `"t.acme.`) {
			t.Errorf("%s: got %.300s, want none of t.acme.**", list, out)
		}
	}
	for _, topic := range spared {
		wantRun(t, "topics rm --dry-run "+topic, exitOK, "would delete 1 event and 1 pending event of "+topic)
	}
}

func TestRemovingAPatternSparesSystemTopics(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "consumers", "add", "mailer", "jobs.*", "--max-attempts", "1")
	mustPushd(t, "1\n2\n", "publish", "--lines", "jobs.a")
	mustPushd(t, "", "consume", "mailer", "--count", "1", "--", "false")
	mustPushd(t, "", "subscribe", "$consumer.dead.mailer", "--after", "earliest", "--count", "1", "--timeout", "1m")
	wantRun(t, "topics rm *.dead.* --force", exitOK, "no topic matches")
	for _, line := range []string{"$consumer.** --force", "$consumer.** --dry-run", "$** --force"} {
		wantRun(t, "topics rm "+line, exitDenied, "system topics cannot be deleted")
	}
	wantRun(t, "topics rm ** --force", exitOK, "unfinished events of consumer mailer", "deleted 1 topic with")
	wantRun(t, "topics info $consumer.dead.mailer -o ndjson", exitOK, `"events":1,`)
}

func TestRemovingAPatternContinuesAfterAnInterruptionOrAFailure(t *testing.T) {
	server := startNode(t)
	t.Setenv("PUSHD_SERVER", server)
	storeTopics(t, server, "t.%d", 100, "")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	interrupting := beforeDeletions(t, server, func(n int64) protocol.Code {
		if n < 20 {
			return ""
		}
		interrupt()
		return protocol.NoLeader
	})
	err := newApp(nil, io.Discard, io.Discard).RunContext(ctx, strings.Fields("pushctl topics rm --force --server "+interrupting+" t.*"))
	if err == nil || !strings.Contains(err.Error(), "of 100 topics; run the command again") {
		t.Fatalf("got %v, want an error that says how to continue", err)
	}
	refusing := beforeDeletions(t, server, func(int64) protocol.Code { return protocol.Forbidden })
	wantRun(t, "topics rm t.* --force --server "+refusing, exitDenied, "stopped after 0 of")
	electing := beforeDeletions(t, server, func(n int64) protocol.Code { return map[int64]protocol.Code{5: protocol.NoLeader}[n] })
	wantRun(t, "topics rm t.* --force --server "+electing, exitOK)
	wantRun(t, "topics rm t.* --dry-run", exitOK, "would delete 0 topics")
}

func TestRemovingAPatternFailsIfAPublisherCreatesMoreTopics(t *testing.T) {
	server := startNode(t)
	t.Setenv("PUSHD_SERVER", server)
	mustPushd(t, "", "publish", "t.old", "x")
	publishing := beforeDeletions(t, server, func(int64) protocol.Code {
		response, err := http.Post(server+"/v1/topics/t.new/events", "text/plain", strings.NewReader("x"))
		if err != nil {
			return protocol.Internal
		}
		_ = response.Body.Close()
		return ""
	})
	wantRun(t, "topics rm t.* --force --server "+publishing, exitFailed, "deleted 1 topic", "such as t.new")
	wantRun(t, "topics info t.new", exitOK)
}
