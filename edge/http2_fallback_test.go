package edge

import (
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
)

// newFallbackSite serves HTTP/2 with net/http, and fills a share of the memory budget.
func newFallbackSite(t *testing.T, percent int) *site {
	s := newSite(t, func(o *Options) {
		o.HTTP2Fallback = true
		o.Limits = Limits{ClientMemoryBytes: abuseBudget}
	}).overHTTP2()
	s.get("/livez").want(http.StatusOK)
	s.loops.Memory.Add(abuseBudget * percent / 100)
	return s
}

// windowless is a connection whose client accepts headers, but no data.
type windowless struct {
	t      *testing.T
	frames *edgetest.Frames
	send   func()
	in     *http2.Framer
	last   uint32 // stream
}

func newWindowless(t *testing.T, s *site) *windowless {
	f := edgetest.NewFrames(edgetest.InitialWindow(0))
	conn := s.connectHTTP2(t, f)
	send := func() { _, _ = conn.Write([]byte(f.Take())) }
	return &windowless{t: t, frames: f, send: send, in: edgetest.NewFrameReader(conn), last: ^uint32(0)}
}

func (c *windowless) get(path string, more ...string) (reset bool) {
	c.last += 2
	c.frames.Get(c.last, path, more...)
	return c.await()
}

func (c *windowless) publish() (reset bool) {
	c.last += 2
	c.frames.Post(c.last, abusePublish).Data(c.last, true, "hi")
	return c.await()
}

// await returns once the last request has its headers or a reset.
func (c *windowless) await() (reset bool) {
	c.t.Helper()
	c.send()
	for {
		frame, err := c.in.ReadFrame()
		if err != nil {
			c.t.Fatal(err)
		}
		text := edgetest.Describe(frame)
		if frame.Header().StreamID == c.last && (strings.Contains(text, "HEADERS") || strings.Contains(text, "RST_STREAM")) {
			return strings.Contains(text, "RST_STREAM")
		}
	}
}

func TestTheFallbackChargesSmallResponsesUntilTheyAreSent(t *testing.T) {
	const requests = 100
	s := newFallbackSite(t, 0)
	c := newWindowless(t, s)
	for range requests {
		c.get("/livez")
	}
	if got := s.Stats().ClientMemory; got < requests*http2StreamBytes {
		t.Errorf("got %d bytes in use, want at least %d", got, requests*http2StreamBytes)
	}
	c.frames.Settings(edgetest.InitialWindow(1000))
	c.send()
	s.waitStats("the refund", func(got Stats) bool { return got.ClientMemory < 2*http2ConnBytes+http2StreamBytes })
}

func TestAnOverdrawnFallbackResetsOnlyTheGetsOfAClientThatDoesNotRead(t *testing.T) {
	s := newFallbackSite(t, 130)
	c := newWindowless(t, s)
	for i := range maxUnsentGets + 10 {
		if got, want := c.get("/livez"), i >= maxUnsentGets; got != want {
			t.Fatalf("request %d: got a reset: %v, want %v", i+1, got, want)
		}
	}
	if c.publish() {
		t.Error("a publish on the same connection was reset")
	}
	for range 2 * maxUnsentGets {
		s.get("/livez").want(http.StatusOK)
	}
}

func TestAFullFallbackServesASlowProxy(t *testing.T) {
	c := newWindowless(t, newFallbackSite(t, 100))
	for i := range 200 {
		if c.get("/livez") {
			t.Fatalf("request %d was reset", i+1)
		}
	}
}

func TestEventStreamsOfTheFallbackAreNotUnsentResponses(t *testing.T) {
	s := newFallbackSite(t, 0)
	c := newWindowless(t, s)
	for range 2 * maxUnsentGets {
		c.get("/v1/events?topic=a", "accept", "text/event-stream")
	}
	s.loops.Memory.Add(abuseBudget * 130 / 100)
	if c.get("/livez") {
		t.Error("a request beside event streams was reset")
	}
}
