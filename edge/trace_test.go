package edge

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/protocol"
)

const (
	callersTrace = "4bf92f3577b34da6a3ce929d0e0e4736"
	callersSpan  = "00f067aa0ba902b7"
	callers      = "00-" + callersTrace + "-" + callersSpan + "-01"
)

// newTracedSite makes a site and a recorder of its spans.
func newTracedSite(t *testing.T) (*site, *tracetest.SpanRecorder) {
	t.Helper()
	spans := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
	return newSite(t, func(o *Options) { o.Tracer = provider.Tracer("test") }), spans
}

// carried returns the headers of a topic's last event.
func (s *site) carried(topic string) map[string]string {
	s.t.Helper()
	list := s.get("/v1/topics/" + topic + "/events?after=-1").page().Events
	if len(list) != 1 {
		s.t.Fatalf("last event of %s: got %d", topic, len(list))
	}
	return list[0].Headers
}

func wantSpan(t *testing.T, spans *tracetest.SpanRecorder) sdktrace.ReadOnlySpan {
	t.Helper()
	ended := spans.Ended()
	spans.Reset()
	if len(ended) != 1 {
		t.Fatalf("spans: got %d, want 1", len(ended))
	}
	return ended[0]
}

// textOf returns the traceparent of a span.
func textOf(span sdktrace.ReadOnlySpan) string {
	return "00-" + span.SpanContext().TraceID().String() + "-" + span.SpanContext().SpanID().String() + "-01"
}

func TestAnEventCarriesTheSpanOfItsPublish(t *testing.T) {
	s, spans := newTracedSite(t)
	s.do("POST", "/v1/topics/a/events", "x", "Traceparent", callers, "Pushd-Header-Shop", "7", "Pushd-Header-Zoo", "8").want(201)
	span := wantSpan(t, spans)
	if got := span.Parent().SpanID().String(); got != callersSpan || span.SpanContext().TraceID().String() != callersTrace {
		t.Errorf("span below %s of trace %s, want the caller's %s", got, span.SpanContext().TraceID(), callers)
	}
	if got := s.carried("a"); got["traceparent"] != textOf(span) || got["shop"] != "7" || got["zoo"] != "8" {
		t.Errorf("the event carries %v, want traceparent %s beside its own headers", got, textOf(span))
	}
	s.do("POST", "/v1/topics/b/events", "x").want(201)
	if got, want := s.carried("b")["traceparent"], textOf(wantSpan(t, spans)); got != want {
		t.Errorf("a publish outside of any trace: the event carries %q, want %q", got, want)
	}
}

func TestAnEventsOwnTraceStays(t *testing.T) {
	s, spans := newTracedSite(t)
	s.do("POST", "/v1/topics/a/events", "x", "Traceparent", callers, "Pushd-Header-Traceparent", "00-own").want(201)
	if got := s.carried("a")["traceparent"]; got != "00-own" {
		t.Errorf("the event carries %q, want its own", got)
	}
	spans.Reset()
	s.do("POST", "/v1/events", `{"topic":"b","data":1,"headers":{"traceparent":"00-own"}}`+"\n"+`{"topic":"c","data":1}`, "Traceparent", callers).want(200)
	span := wantSpan(t, spans)
	if b, c := s.carried("b")["traceparent"], s.carried("c")["traceparent"]; b != "00-own" || c != textOf(span) {
		t.Errorf("the batch's events carry %q and %q, want their own and %q", b, c, textOf(span))
	}
}

func TestNothingIsStoredForAPublishThatIsNotSampled(t *testing.T) {
	s, spans := newTracedSite(t)
	unsampled := strings.TrimSuffix(callers, "1") + "0"
	s.do("POST", "/v1/topics/a/events", "x", "Traceparent", unsampled).want(201)
	if got, n := s.carried("a")["traceparent"], len(spans.Ended()); got != unsampled || n != 0 {
		t.Errorf("got %q and %d spans, want the caller's %q and none", got, n, unsampled)
	}
}

func TestARefusedPublishIsAFailedSpan(t *testing.T) {
	s, spans := newTracedSite(t)
	s.publishText("a", "x")
	spans.Reset()
	s.do("POST", "/v1/topics/a/events", "y", "If-Match", "7").wantProblem(protocol.OffsetMismatch)
	if span := wantSpan(t, spans); span.Status().Code != codes.Error {
		t.Errorf("status of the span: got %v, want an error", span.Status())
	}
}

func TestATraceNeverMakesAnEventsHeadersTooMany(t *testing.T) {
	s, _ := newTracedSite(t)
	room := protocol.MaxHeaderBytes - len("big")
	s.do("POST", "/v1/topics/a/events", "x", "Pushd-Header-Big", strings.Repeat("b", room)).want(201)
	if got := s.carried("a"); len(got) != 1 {
		t.Errorf("got %d headers, want the one that fills the room", len(got))
	}
}

func TestATracerLeavesPublishesOnTheLoop(t *testing.T) {
	s, _ := newTracedSite(t)
	w := s.newWorker(edgetest.NewLoop(t.Error).Loop).(*worker)
	if w.Shortcut(httptest.NewRequest("POST", "http://localhost/v1/topics/a/events", strings.NewReader("x"))) == nil {
		t.Error("got no shortcut for a small publish")
	}
}

func TestEachOfSeveralIdenticalPublishesHasItsOwnSpan(t *testing.T) {
	s, spans := newTracedSite(t)
	conn := s.raw()
	for i := range 4 {
		conn.ask("POST /v1/topics/a/events HTTP/1.1\r\nHost: x\r\nTraceparent: "+callers+"\r\nContent-Length: 1\r\n\r\nx", 201)
		span := wantSpan(t, spans)
		if got := s.carried("a")["traceparent"]; got != textOf(span) {
			t.Errorf("event %d carries %q, want %q", i+1, got, textOf(span))
		}
		if want := attribute.String("messaging.operation.name", "publish"); !slices.Contains(span.Attributes(), want) {
			t.Errorf("got the attributes %v, want %v among them", span.Attributes(), want)
		}
	}
}
