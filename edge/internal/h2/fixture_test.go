package h2

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/metrics"
	"github.com/pushd/pushd/protocol"
)

const (
	headTimeout  = 10 * time.Second
	stallTimeout = 30 * time.Second
	idleTimeout  = 2 * time.Minute

	streamHead = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"
	emptyHead  = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
)

// site is a server on a loop that a test runs turn by turn. The test writes the responses.
type site struct {
	*edgetest.Loop
	t        testing.TB
	server   *Server
	metrics  metrics.Counters
	calls    []*call
	serve    func(*call) // optional
	draining bool
}

// call is the handler of a stream.
type call struct {
	*http.Request
	conn     *loop.Conn
	body     []byte
	ends     int // of the body
	aborted  *protocol.Error
	released bool
}

func newSite(t testing.TB) *site {
	s := &site{t: t, Loop: edgetest.NewLoop(t.Error)}
	s.server = NewServer(Options{
		Loop: s.Loop.Loop, Router: s, Metrics: &s.metrics, IsDraining: func() bool { return s.draining },
		HeadTimeout: headTimeout, BodyTimeout: time.Minute, IdleTimeout: idleTimeout, StallTimeout: stallTimeout,
	})
	s.Work = func() bool {
		s.server.StartRequests()
		s.server.Flush()
		return false
	}
	return s
}

func (s *site) ServeStream(c *loop.Conn, r *http.Request) {
	k := &call{Request: r, conn: c}
	c.SetHandler(k)
	if s.calls = append(s.calls, k); s.serve != nil {
		s.serve(k)
	}
}

func (s *site) RefuseStream(c *loop.Conn, err error) {
	c.Send(fmt.Appendf(nil, "HTTP/1.1 %d Refused\r\nContent-Length: 0\r\n\r\n", protocol.CodeOf(err).Status()))
}

func (s *site) used() int {
	used, _ := s.server.memory.Usage()
	return int(used)
}

func (k *call) Consume(b []byte) int {
	k.body = append(k.body, b...)
	return len(b)
}

func (k *call) Handle(e loop.Event) {
	if k.released = k.released || e == loop.Released; e == loop.EOF {
		k.ends++
	}
}

func (k *call) AbortInput(reason *protocol.Error) { k.aborted = reason }
func (k *call) send(text string)                  { k.conn.Send([]byte(text)) }

// client is the far end of a connection.
type client struct {
	*edgetest.Frames
	site   *site
	socket *edgetest.Client
	unread strings.Reader
	reader *http2.Framer
}

// accept returns a client that has sent nothing yet.
func (s *site) accept(settings ...http2.Setting) *client {
	c := &client{Frames: edgetest.NewFrames(settings...), site: s, socket: s.Dial()}
	c.reader = edgetest.NewFrameReader(&c.unread)
	s.server.Serve(c.socket.Conn)
	return c
}

func (s *site) dial(settings ...http2.Setting) *client {
	s.t.Helper()
	c := s.accept(settings...)
	c.want("0 SETTINGS", "0 WINDOW_UPDATE 2031617", "0 SETTINGS ack")
	return c
}

// served reports whether the connection is neither closed nor lingering.
func (c *client) served() bool {
	_, ok := c.socket.Conn.Handler().(*conn)
	return ok
}

func (c *client) flush() {
	c.socket.Input += c.Take()
	c.site.Settle()
}

// exchange sends the collected frames, and describes those that the server has sent since the last call.
func (c *client) exchange() []string {
	c.site.t.Helper()
	c.flush()
	return c.written()
}

// written is exchange without a turn of the loop, which would wait for its jobs.
func (c *client) written() (frames []string) {
	c.site.t.Helper()
	c.unread.Reset(c.socket.Got)
	c.socket.Got = ""
	for {
		f, err := c.reader.ReadFrame()
		if err == io.EOF {
			return frames
		} else if err != nil {
			c.site.t.Fatalf("got %v after %q, want valid frames", err, frames)
		}
		frames = append(frames, edgetest.Describe(f))
	}
}

func (c *client) want(frames ...string) {
	c.site.t.Helper()
	if got := c.exchange(); !slices.Equal(got, frames) {
		c.site.t.Fatalf("got the frames %q, want %q", got, frames)
	}
}

func (c *client) wantLast(frame string) {
	c.site.t.Helper()
	if got := c.exchange(); len(got) == 0 || !strings.HasSuffix(got[len(got)-1], frame) {
		c.site.t.Fatalf("got frames that end with %q, want %q", got[max(0, len(got)-3):], frame)
	}
}

// open sends GET requests with the first ids.
func (c *client) open(n int) []*call {
	for i := range n {
		c.Get(uint32(2*i+1), "/")
	}
	c.flush()
	return c.site.calls[len(c.site.calls)-n:]
}
