//go:build ci

package integration

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/protocol/wire"
)

// startWatchedPushSite starts a site whose debug logs, traces and exported metrics may contain no endpoint.
func startWatchedPushSite(t testing.TB, keys pushKeys, args ...string) *pushSite {
	t.Helper()
	logs, traces, metrics := &transcript{}, &transcript{}, &transcript{}
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // uncompressed protobuf, in which strings are plain
		signal := metrics
		if r.URL.Path == "/v1/traces" {
			signal = traces
		}
		_, _ = signal.Write(body)
	}))
	t.Cleanup(collector.Close)
	s := newPushSite(t, keys, append(args, "--log-level", "debug", "--otlp-endpoint", collector.URL)...)
	s.logs = logs
	for _, p := range s.nodes {
		p.run = func(cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Environ(), "OTEL_TRACES_SAMPLER=always_on", "OTEL_BSP_SCHEDULE_DELAY=200")
			cmd.Stderr = io.MultiWriter(cmd.Stderr, logs)
			return cmd.Start()
		}
	}
	t.Cleanup(func() {
		s.nodes[3].stop() // which exports what is buffered
		for name, text := range map[string]*transcript{"the log": logs, "a trace": traces, "an exported metric": metrics} {
			wantNoEndpoint(t, name, text.String())
			if text.String() == "" {
				t.Errorf("got nothing to check for %s", name)
			}
		}
	})
	s.serve()
	return s
}

// Every response and every command's output is checked, so this only provokes errors and looks everywhere.
func (s *pushSite) testSecrecy() {
	service, closed := s.service(pushservice.Options{}), s.service(pushservice.Options{})
	const topic = "user.secret"
	redirected, overloaded, unreachable := s.user(service, topic), s.user(service, topic), s.user(closed, topic)
	redirected.Respond(pushservice.Response{Status: http.StatusTemporaryRedirect})
	overloaded.Respond(pushservice.Response{Status: http.StatusTooManyRequests, RetryAfter: "3600"})
	closed.Close()
	s.tell(redirected, "hello", "traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	s.waitPostponed(3)
	s.lookEverywhere(topic)
	s.finish()
	if got := s.deadLetters(retryConsumer); !s.isCount(len(got), 3) {
		s.t.Errorf("got the dead letters %+v, want three", got)
	}
	s.lookEverywhere(topic)
	s.wantDevices(topic, redirected, overloaded, unreachable)
	s.eraseDeadLetters()

	valid := redirected.registration()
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
		s.want(s.nodes[3], http.StatusBadRequest, invalid)
	}
	s.want(s.nodes[3], http.StatusConflict, strings.Replace(valid, topic, "uncovered", 1))
	s.wantDevices(topic, redirected, overloaded, unreachable)
	if got := s.want(s.nodes[3], http.StatusOK, "GET /v1/topics/"+topic+"/devices"); strings.Contains(got, redirected.Auth) || strings.Contains(got, redirected.P256DH) {
		s.t.Errorf("got %s, want no keys", got)
	}
}

func (s *pushSite) lookEverywhere(topic string) {
	s.t.Helper()
	for _, p := range s.nodes {
		for _, path := range []string{"/metrics", "/v1/cluster", "/debug/config"} {
			s.want(p, http.StatusOK, "GET "+path)
		}
	}
	for _, path := range []string{
		"/v1/consumers", retryConsumer + "/events", "/v1/cluster/consumers", "/v1/policies", "/v1/topics?limit=1000",
		"/v1/topics/$webpush.devices." + topic,
	} {
		s.want(s.nodes[3], http.StatusOK, "GET "+path)
	}
	var retries struct{ Events []wire.Envelope }
	s.decode(s.want(s.nodes[0], http.StatusOK, "GET /v1/events?topic=$webpush.retry.**&after=-3"), &retries)
	if len(retries.Events) == 0 {
		s.t.Error("got no events of retries")
	}
	for _, e := range retries.Events {
		wantNoEndpoint(s.t, "a retry", string(e.DataBase64))
	}
	s.command("consumers", "events", "webpush-retry")
	s.command("devices", "ls", topic, "--output", "json")
}
