package h2

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/protocol"
)

func TestARequestIsPassedParsed(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Post(1, "/a%20b?c=d", "cookie", "a=1", "x-list", " 1 ", "cookie", "b=2", "x-list", "2", "host", "other", "te", "trailers").Data(1, true, "body")
	c.want()
	k := s.calls[0]
	want := http.Header{"Cookie": {"a=1; b=2"}, "X-List": {"1", "2"}, "Te": {"trailers"}}
	if k.Method != "POST" || k.URL.Path != "/a b" || k.URL.RawQuery != "c=d" || k.Host != "localhost" || !reflect.DeepEqual(k.Header, want) {
		t.Errorf("got %+v, want the request with the header %v", k.Request, want)
	}
	if string(k.body) != "body" || k.ends != 1 {
		t.Errorf("got the body %q with %d ends, want it with one", k.body, k.ends)
	}
}

func TestAnAbsoluteURLIsAcceptedAsThePath(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Post(1, "https://localhost/a?b=c").Data(1, true, "body")
	if c.want(); len(s.calls) != 1 || s.calls[0].URL.Path != "/a" {
		t.Errorf("got %+v, want one request for /a", s.calls)
	}
}

func TestAMalformedRequestIsResetAndNotServed(t *testing.T) {
	get := func(more ...string) []string { return edgetest.Head("GET", "/", more...) }
	for name, fields := range map[string][]string{
		"no fields":            nil,
		"no method":            get()[2:],
		"no path":              get()[:6],
		"a space in a method":  edgetest.Head("GET /", "/"),
		"a relative path":      edgetest.Head("GET", "a"),
		"a line in a path":     edgetest.Head("GET", "/\r\nx: y"),
		"a CONNECT with path":  edgetest.Head("CONNECT", "/"),
		"a second path":        get(":path", "/b"),
		"a status":             get(":status", "200"),
		"a protocol":           get(":protocol", "websocket"),
		"a late pseudo-header": {":method", "GET", ":scheme", "http", ":path", "/", "a", "b", ":authority", "x"},
		"userinfo":             {":method", "GET", ":scheme", "http", ":path", "/", ":authority", "a@x"},
		"upper case":           get("A", "b"),
		"an empty name":        get("", ""),
		"a line in a value":    get("a", "b\r\nc: d"),
		"a NUL in a value":     get("a", "\x00"),
		"Transfer-Encoding":    get("transfer-encoding", "chunked"),
		"Upgrade":              get("upgrade", "websocket"),
		"TE":                   get("te", "gzip"),
		"a missing body":       get("content-length", "1"),
		"a signed length":      get("content-length", "+0"),
		"two lengths":          get("content-length", "0", "content-length", "1"),
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c := s.dial()
			c.Headers(1, true, fields...).Get(3, "/next")
			c.want("1 RST_STREAM PROTOCOL_ERROR")
			if len(s.calls) != 1 || s.calls[0].URL.Path != "/next" {
				t.Errorf("got %d requests, want only the next one", len(s.calls))
			}
		})
	}
}

func TestABodyOfAnotherLengthNeverEnds(t *testing.T) {
	for name, rest := range map[string]func(*client){
		"longer":               func(c *client) { c.Data(1, false, "c").Data(1, true, "d") },
		"shorter":              func(c *client) { c.Data(1, true, "") },
		"shorter with trailer": func(c *client) { c.Headers(1, true, "a", "b") },
	} {
		s := newSite(t)
		c := s.dial()
		c.Post(1, "/", "content-length", "3").Data(1, false, "ab")
		c.want()
		rest(c)
		c.want("1 RST_STREAM PROTOCOL_ERROR")
		if k := s.calls[0]; k.ends > 0 || !k.released {
			t.Errorf("%s: got %+v, want a closed stream whose body has not ended", name, k)
		}
	}
}

func TestFramesThatCrossAResetAreIgnored(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Post(1, "/")
	c.want()
	s.calls[0].send(emptyHead)
	s.calls[0].conn.Close()
	c.Data(1, false, "late").Headers(1, true, "x-new", "in the table").Window(1, 1).Get(3, "/", "x-new", "in the table")
	c.want("1 HEADERS 200 end", "1 RST_STREAM NO_ERROR")
	if got := s.calls[1].Header.Get("X-New"); got != "in the table" {
		t.Errorf("got %q, want the field that the ignored trailers have indexed", got)
	}
}

func TestAnOversizedHeadLeavesTheConnectionUsable(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Get(1, "/", "a", strings.Repeat("x", maxHeaderBytes), "b", "indexed").Get(3, "/", "b", "indexed", "a", strings.Repeat("x", maxHeaderBytes-500))
	c.want("1 HEADERS 431 end")
	if len(s.calls) != 1 || s.calls[0].Header.Get("B") != "indexed" {
		t.Errorf("got %d requests, want the second with its fields", len(s.calls))
	}
}

func TestOneClientsErrorDoesNotReachTheNext(t *testing.T) {
	for want, send := range map[string]func(*client){
		"PROTOCOL_ERROR": func(c *client) {
			c.Raw(http2.FrameHeaders, 0, 1, "\x82").Raw(http2.FrameContinuation, http2.FlagContinuationEndHeaders, 3, "")
		},
		"FRAME_SIZE_ERROR": func(c *client) {
			c.Raw(http2.FrameHeaders, http2.FlagHeadersPriority, 1, "").Raw(http2.FrameContinuation, http2.FlagContinuationEndHeaders, 1, "")
		},
		"COMPRESSION_ERROR": func(c *client) { c.Raw(http2.FrameHeaders, http2.FlagHeadersEndHeaders, 1, "\x82\x40\x05ab") },
	} {
		s := newSite(t)
		bad, good := s.dial(), s.dial()
		send(bad)
		bad.want("0 GOAWAY 0 " + want)
		good.Ping()
		good.open(1)[0].send(emptyHead)
		good.want("0 PING ack", "1 HEADERS 200 end")
	}
}

// unreadUpload sends a body whose handler does not read.
func (c *client) unreadUpload(id uint32, bytes int) *call {
	c.site.serve = func(k *call) { k.conn.Pause() }
	c.Post(id, "/").Data(id, false, strings.Repeat("x", bytes))
	c.flush()
	c.site.serve = nil
	return c.site.calls[len(c.site.calls)-1]
}

func TestAnUnreadBodyLeavesRoomForOthers(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	unread := c.unreadUpload(1, streamWindow)
	c.want()
	c.Post(3, "/")
	for range 3 {
		c.Data(3, false, strings.Repeat("x", streamWindow))
		c.exchange()
	}
	if got := len(s.calls[1].body); got != 3*streamWindow || len(unread.body) > 0 {
		t.Errorf("got %d bytes of the other body, want %d", got, 3*streamWindow)
	}
	c.Data(1, false, "x")
	if got := c.exchange(); len(got) != 2 || got[0] != "1 RST_STREAM FLOW_CONTROL_ERROR" || !strings.HasPrefix(got[1], "0 WINDOW_UPDATE") {
		t.Errorf("beyond the stream's window: got %q, want a reset and a refund", got)
	}
}

func TestDataBeyondTheConnectionsWindowEndsIt(t *testing.T) {
	c := newSite(t).dial()
	c.unreadUpload(1, streamWindow)
	c.unreadUpload(3, streamWindow)
	c.unreadUpload(5, 1)
	c.want("0 GOAWAY 5 FLOW_CONTROL_ERROR")
}

func TestUnreadBodiesAreUnverifiedInput(t *testing.T) {
	s := newSite(t)
	asked := s.dial().unreadUpload(1, 1)
	asked.conn.Unpause()
	for range 20 {
		s.dial().unreadUpload(1, streamWindow)
	}
	oldest, newest := s.calls[1], s.calls[20]
	if oldest.aborted == nil || oldest.aborted.Code != protocol.Overloaded || newest.aborted != nil || asked.aborted != nil {
		t.Errorf("got the errors %v, %v and %v, want only the oldest unread body dropped", oldest.aborted, newest.aborted, asked.aborted)
	}
	if got, limit := s.used(), edgetest.MemoryBytes/8+1<<20; got > limit {
		t.Errorf("got %d bytes in use, want at most %d", got, limit)
	}
}

func TestWithTightMemoryOnlyALargeUnreadBodyIsRejected(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	s.server.memory.Add(edgetest.MemoryBytes/8*7 + 1)
	small, large := c.unreadUpload(1, loop.Allowance), c.unreadUpload(3, 4*loop.Allowance)
	if small.aborted != nil || large.aborted == nil {
		t.Errorf("got the errors %v and %v, want only the second", small.aborted, large.aborted)
	}
}

func TestAnEmptyBodyKeepsItsDeclaredLengthAndEnds(t *testing.T) {
	s := newSite(t)
	c := s.dial()
	c.Post(1, "/", "content-length", "0").Data(1, true, "")
	if c.want(); s.calls[0].ContentLength != 0 || s.calls[0].ends != 1 {
		t.Errorf("got the length %d and %d ends, want 0 and 1", s.calls[0].ContentLength, s.calls[0].ends)
	}
}

func TestABadEscapeGetsAResponseAndItsBodyMayStopEarly(t *testing.T) {
	c := newSite(t).dial()
	c.Post(1, "/100%", "content-length", "10")
	c.want("1 HEADERS 400 end")
	c.Data(1, true, "")
	c.want()
}

func TestAFullPoolSparesHalfAFrameOfAConnectionWithStreams(t *testing.T) {
	s := newSite(t)
	uploader, stranger := s.dial(), s.dial()
	upload := uploader.Post(1, "/").Data(1, true, "body").Take()
	uploader.socket.Input, stranger.socket.Input = upload[:len(upload)-1], "\x00"
	s.Settle()
	s.server.memory.Unverified.Hold(func() {}).Resize(edgetest.MemoryBytes)
	stranger.want("0 GOAWAY 0 ENHANCE_YOUR_CALM")
	uploader.socket.Input = upload[len(upload)-1:]
	if uploader.want(); string(s.calls[0].body) != "body" {
		t.Errorf("got the body %q, want all of it", s.calls[0].body)
	}
}
