//go:build ci

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
	"github.com/pushd/pushd/protocol/wire"
)

// startWatchedPushSite starts a site whose debug logs, traces and exported metrics may contain no endpoint.
func startWatchedPushSite(t testing.TB, keys pushsite.Keys, args ...string) *pushsite.Site {
	t.Helper()
	logs, traces, metrics := &harness.Transcript{}, &harness.Transcript{}, &harness.Transcript{}
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // uncompressed protobuf, in which strings are plain
		signal := metrics
		if r.URL.Path == "/v1/traces" {
			signal = traces
		}
		_, _ = signal.Write(body)
	}))
	t.Cleanup(collector.Close)
	s := pushsite.New(t, keys, append(args, "--log-level", "debug", "--otlp-endpoint", collector.URL)...)
	s.Logs = logs
	for _, p := range s.Nodes {
		p.Run = func(cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Environ(), "OTEL_TRACES_SAMPLER=always_on", "OTEL_BSP_SCHEDULE_DELAY=200")
			cmd.Stderr = io.MultiWriter(cmd.Stderr, logs)
			return cmd.Start()
		}
	}
	t.Cleanup(func() {
		s.Nodes[3].Stop() // which exports what is buffered
		for name, text := range map[string]*harness.Transcript{"the log": logs, "a trace": traces, "an exported metric": metrics} {
			pushsite.WantNoEndpoint(t, name, text.String())
			if text.String() == "" {
				t.Errorf("got nothing to check for %s", name)
			}
		}
	})
	s.Serve()
	return s
}

// Every response and every command's output is checked, so this only provokes errors and looks everywhere.
func testSecrecy(s *pushsite.Site) {
	service, closed := s.Service(pushservice.Options{}), s.Service(pushservice.Options{})
	const topic = "user.secret"
	redirected, overloaded, unreachable := s.User(service, topic), s.User(service, topic), s.User(closed, topic)
	redirected.Respond(pushservice.Response{Status: http.StatusTemporaryRedirect})
	overloaded.Respond(pushservice.Response{Status: http.StatusTooManyRequests, RetryAfter: "3600"})
	closed.Close()
	s.Tell(redirected, "hello", "traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	s.WaitPostponed(3)
	lookEverywhere(s, topic)
	s.Finish()
	if got := s.DeadLetters(pushsite.RetryConsumer); !s.IsCount(len(got), 3) {
		s.T.Errorf("got the dead letters %+v, want three", got)
	}
	lookEverywhere(s, topic)
	s.WantDevices(topic, redirected, overloaded, unreachable)
	eraseDeadLetters(s)

	valid := redirected.Registration()
	for _, invalid := range []string{
		strings.Replace(valid, redirected.P256DH, "B"+strings.Repeat("A", 86), 1),
		strings.Replace(valid, redirected.Auth, "AAAA", 1),
		strings.Replace(valid, "http://", "ftp://", 1),
		strings.Replace(valid, "/push/", "/%zz/", 1),
		strings.Replace(valid, "/push/", `/\n/`, 1),
		strings.Replace(valid, "/push/", ":x/", 1),
		strings.TrimSuffix(valid, "}"),
		fmt.Sprintf("POST /v1/topics/%s/devices %q", topic, redirected.Endpoint),
	} {
		s.Want(s.Nodes[3], http.StatusBadRequest, invalid)
	}
	s.Want(s.Nodes[3], http.StatusConflict, strings.Replace(valid, topic, "uncovered", 1))
	s.WantDevices(topic, redirected, overloaded, unreachable)
	if got := s.Want(s.Nodes[3], http.StatusOK, "GET /v1/topics/"+topic+"/devices"); strings.Contains(got, redirected.Auth) || strings.Contains(got, redirected.P256DH) {
		s.T.Errorf("got %s, want no keys", got)
	}
}

func lookEverywhere(s *pushsite.Site, topic string) {
	s.T.Helper()
	for _, p := range s.Nodes {
		for _, path := range []string{"/metrics", "/v1/cluster", "/debug/config"} {
			s.Want(p, http.StatusOK, "GET "+path)
		}
	}
	for _, path := range []string{
		"/v1/consumers", pushsite.RetryConsumer + "/events", "/v1/cluster/consumers", "/v1/policies", "/v1/topics?limit=1000",
		"/v1/topics/$webpush.devices." + topic,
	} {
		s.Want(s.Nodes[3], http.StatusOK, "GET "+path)
	}
	var retries struct{ Events []wire.Envelope }
	s.Decode(s.Want(s.Nodes[0], http.StatusOK, "GET /v1/events?topic=$webpush.retry.**&after=-3"), &retries)
	if len(retries.Events) == 0 {
		s.T.Error("got no events of retries")
	}
	for _, e := range retries.Events {
		pushsite.WantNoEndpoint(s.T, "a retry", string(e.DataBase64))
	}
	s.Command("consumers", "events", "webpush-retry")
	s.Command("devices", "ls", topic, "--output", "json")
}
