package edge

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/protocol"
)

// http2Fallback selects the server of HTTP/2 for newSite.
var http2Fallback bool

func TestHTTP2TestsPassWithTheFallback(t *testing.T) {
	if testing.Short() {
		t.Skip("repeats other tests; the differential test covers the fallback")
	}
	http2Fallback = true
	defer func() { http2Fallback = false }()
	for name, test := range map[string]func(*testing.T){
		"TLS":               TestHTTP2OverTLSServesTheAPIAndStreamsOnOneConnection,
		"reader limits":     TestReadersOverHTTP2HaveTheSameLimits,
		"late body":         TestALateBodyMeetsTheKeysPresentPermissionsOnEveryProtocol,
		"abandoned pull":    TestAnAbandonedPullReleasesItsEvents,
		"tight memory":      TestWithTightMemoryOnlyCostlyRequestsAreRejected,
		"unverified bodies": TestStalledUnverifiedBodiesLeaveTheBudgetToOthers,
		"short deadline":    TestOnlyAnUnverifiedBodyHasTheShortDeadline,
		"turns":             TestAQuietSubscriptionDoesNotWaitForTheBacklogOfAnother,
		"shared poll":       TestASharedPollGivesEachSubscriptionATurn,
		"routes":            TestHTTP2ServesEveryKindOfResponse,
		"unread stream":     TestAnUnreadHTTP2StreamDelaysNoOther,
		"drain":             TestADrainEndsHTTP2StreamsAndThenTheirConnection,
		"expired drain":     TestShutdownReportsHTTP2ConnectionsThatItCuts,
	} {
		t.Run(name, test)
	}
}

// overHTTP2 makes the site's requests share a connection of HTTP/2.
func (s *site) overHTTP2() *site {
	transport := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: slowWindow}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	s.t.Cleanup(transport.CloseIdleConnections)
	s.transport = transport
	return s
}

// streamOver opens an SSE stream, and reads its first block.
func streamOver(t testing.TB, transport http.RoundTripper, url string) *stream {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	r.Header.Set("Accept", "text/event-stream")
	resp, err := transport.RoundTrip(r)
	if err != nil || resp.ProtoMajor != 2 || resp.StatusCode != http.StatusOK {
		t.Fatalf("got %+v and %v, want a stream over HTTP/2", resp, err)
	}
	st := &stream{t, resp, bufio.NewReader(resp.Body), func() { _ = resp.Body.Close() }}
	st.first()
	return st
}

func TestHTTP2ServesEveryKindOfResponse(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Limits.EventBytes = protocol.MaxEventBytes }).overHTTP2()
	large := strings.Repeat("x", protocol.MaxEventBytes)
	s.publishText("large", large, large)
	wantTexts(t, s.get("/v1/events?topic=large&limit=1").page().Events, large)
	s.do(http.MethodPost, "/v1/topics/a/events", large+large).wantProblem(protocol.PayloadTooLarge)
	s.do(http.MethodPost, "/v1/nothing", large).wantProblem(protocol.NoSuchRoute)
	last := s.publishText("a", "", "small")
	wantTexts(t, s.do(http.MethodGet, "/v1/events?topic=a&wait=5s&after=earliest", "ignored").page().Events, "", "small")
	s.get("/v1/events?topic=a&after="+last.Cursor, "If-None-Match", `"`+last.Cursor+`"`).want(http.StatusNotModified)
	if got := s.do(http.MethodHead, "/v1/events?topic=a", "").want(200); got.Body != "" || got.Header.Get("Content-Length") == "" {
		t.Errorf("HEAD: got %+v, want a length and no body", got)
	}
	if got := s.get(sharedPath("topic=a&after=earliest", "topic=b") + "&wait=5s").want(200).Body; !strings.HasPrefix(got, "{") || !strings.HasSuffix(got, "}\n") {
		t.Errorf("a shared poll: got %q, want its lines without chunks", got)
	}
	if got := s.Stats(); (got.ToHTTP > 0) != http2Fallback || got.Accepted != 1 {
		t.Errorf("got %+v, want one connection, which only the fallback passes to net/http", got)
	}
}

func TestAnUnreadHTTP2StreamDelaysNoOther(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Limits.StallTimeout = deadline }).overHTTP2()
	unread, read := streamOver(t, s.transport, s.url+followA), streamOver(t, s.transport, s.url+followA)
	const events = 20
	event := strings.Repeat("x", 50<<10)
	for range events {
		if s.publishText("a", event); !strings.Contains(read.block(), event) {
			t.Fatal("got another block, want the event")
		}
	}
	for i := range events {
		if !strings.Contains(unread.block(), event) {
			t.Fatalf("the unread stream lacks event %d", i)
		}
	}
}

func TestADrainEndsHTTP2StreamsAndThenTheirConnection(t *testing.T) {
	s := newSite(t).overHTTP2()
	st, ended := streamOver(t, s.transport, s.url+followA), make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	if got := st.block(); !strings.Contains(got, "drain") {
		t.Errorf("got %q, want the notice", got)
	}
	st.wantEnd()
	if err := <-ended; err != nil {
		t.Errorf("Shutdown: got %v, want nil", err)
	}
}

func TestShutdownReportsHTTP2ConnectionsThatItCuts(t *testing.T) {
	s := newSite(t)
	conn := s.raw().conn
	_, _ = io.WriteString(conn, edgetest.NewFrames().Post(1, "/v1/topics/a/events", "expect", "100-continue").Take())
	awaitFrame(t, edgetest.NewFrameReader(conn), "1 HEADERS 100")
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the context's error", err)
	}
}

// awaitFrame reads through the first frame whose description contains a text.
func awaitFrame(t testing.TB, in *http2.Framer, text string) {
	t.Helper()
	for {
		f, err := in.ReadFrame()
		if err != nil {
			t.Errorf("got %v, want a frame with %q", err, text)
			return
		}
		if strings.Contains(edgetest.Describe(f), text) {
			return
		}
	}
}

func TestAConnectionThatNegotiatedHTTP2SpeaksNothingElse(t *testing.T) {
	r := newTwoListeners(t, true, false).dialTLS(&tls.Config{NextProtos: []string{"h2"}})
	r.write(getAt("/livez"))
	awaitFrame(t, edgetest.NewFrameReader(r.in), "GOAWAY 0 PROTOCOL_ERROR")
}

func TestAnOversizedHeadOverHTTP2GetsAProblem(t *testing.T) {
	conn := newSite(t).raw().conn
	_, _ = io.WriteString(conn, edgetest.NewFrames().Get(1, "/"+strings.Repeat("x", 40<<10)).Take())
	in := edgetest.NewFrameReader(conn)
	awaitFrame(t, in, "1 HEADERS 431")
	f, err := in.ReadFrame()
	if data, ok := f.(*http2.DataFrame); !ok || !strings.Contains(string(data.Data()), "head_too_large") {
		t.Errorf("got %v and %v, want the problem", f, err)
	}
}

func TestAnHTTP2StreamIsListedWithItsClientsAddress(t *testing.T) {
	s := newSite(t).overHTTP2()
	streamOver(t, s.transport, s.url+followA)
	list := s.Connections("n", protocol.ConnectionQuery{Limit: 10}).Connections
	if len(list) != 1 || list[0].Transport != protocol.TransportSSE {
		t.Fatalf("got %+v, want the stream", list)
	}
	if host, _, _ := net.SplitHostPort(list[0].Addr); host != "127.0.0.1" {
		t.Errorf("got the address %q, want the client's", list[0].Addr)
	}
	if got := s.Stats(); got.Connections != 1 || got.LoopConnections != 1 {
		t.Errorf("got %+v, want one connection, on a loop", got)
	}
}
