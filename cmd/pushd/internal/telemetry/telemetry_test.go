package telemetry

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestTheCollectorIsSetByAFlagOrTheEnvironment(t *testing.T) {
	const base, own, grpc = "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_PROTOCOL"
	for what, c := range map[string]struct {
		flag string
		env  map[string]string
		want string
		bad  bool
	}{
		"nothing":         {},
		"flag":            {flag: "http://a:4318", env: map[string]string{base: "http://b:4318"}, want: "http://a:4318/v1/traces"},
		"environment":     {env: map[string]string{base: "https://b/otlp/"}, want: "https://b/otlp/v1/traces"},
		"for traces only": {env: map[string]string{base: "http://b:4318", own: "http://c:4318/in"}, want: "http://c:4318/in"},
		"disabled":        {flag: "http://a:4318", env: map[string]string{"OTEL_SDK_DISABLED": "true"}},
		"no traces":       {env: map[string]string{base: "http://b:4318", "OTEL_TRACES_EXPORTER": "none"}},
		"NONE":            {flag: "http://a:4318", env: map[string]string{"OTEL_TRACES_EXPORTER": "NONE"}},
		"prometheus":      {flag: "http://a:4318", env: map[string]string{"OTEL_TRACES_EXPORTER": "prometheus"}},
		"a list":          {flag: "http://a:4318", env: map[string]string{"OTEL_TRACES_EXPORTER": "console, OTLP"}, want: "http://a:4318/v1/traces"},
		"unsupported":     {flag: "http://a:4318", env: map[string]string{"OTEL_TRACES_EXPORTER": "zipkin"}, bad: true},
		"GRPC":            {env: map[string]string{base: "http://b:4317", grpc: "GRPC"}, bad: true},
		"not a URL":       {env: map[string]string{base: "b:4317"}, bad: true},
		"gRPC":            {env: map[string]string{base: "http://b:4317", grpc: "grpc"}, bad: true},
	} {
		got, err := collectorOf("traces", c.flag, func(name string) string { return c.env[name] })
		if got != c.want || (err != nil) != c.bad {
			t.Errorf("%s: got %q, %v; want %q, an error: %v", what, got, err, c.want, c.bad)
		}
	}
}

// newTelemetry is what a node sends to a collector that answers so.
func newTelemetry(t *testing.T, log *slog.Logger, collector http.HandlerFunc) Telemetry {
	t.Helper()
	server := httptest.NewServer(collector)
	t.Cleanup(server.Close)
	tel, err := Open(context.Background(), Options{Collector: server.URL, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	return tel
}

func TestAStoppingNodeSendsItsLastSpans(t *testing.T) {
	var traces atomic.Int32 // metrics come too, before or after
	tel := newTelemetry(t, slog.New(slog.DiscardHandler), func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/traces" {
			traces.Add(1)
		}
	})
	_, span := tel.Tracer().Start(context.Background(), "x")
	span.End()
	tel.Close()
	if traces.Load() == 0 {
		t.Error("no span was sent before close returned")
	}
}

// lines are what is logged.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestACollectorThatHangsDoesNotHoldUpTheStop(t *testing.T) {
	out := make(lines, 10)
	end := make(chan struct{})
	tel := newTelemetry(t, slog.New(slog.NewTextHandler(out, nil)), func(http.ResponseWriter, *http.Request) { <-end })
	_, span := tel.Tracer().Start(context.Background(), "x")
	span.End()
	began := time.Now()
	tel.Close()
	if took := time.Since(began); took > 10*flushTimeout {
		t.Errorf("close took %v, want about %v", took, flushTimeout)
	}
	close(end) // lets the request go, too
	for {
		select {
		case line := <-out:
			if strings.Contains(line, "the last traces were not sent") {
				return
			}
		default:
			t.Fatal("the log does not say that traces are lost")
		}
	}
}
