package h2

import (
	"net/http"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/metrics"
	"github.com/pushd/pushd/edge/netpoll"
)

// Router serves the requests of streams. It sets the handler of the stream's connection.
type Router interface {
	ServeStream(*loop.Conn, *http.Request)
	// RefuseStream responds with an error to a request that was not parsed.
	RefuseStream(*loop.Conn, error)
}

// Options configure a [Server]. All fields are required.
type Options struct {
	Loop    *loop.Loop
	Router  Router
	Metrics *metrics.Counters

	HeadTimeout  time.Duration // for the preface, and for the rest of a frame or header block
	BodyTimeout  time.Duration // for the rest of a DATA frame
	IdleTimeout  time.Duration // without streams
	StallTimeout time.Duration // while the socket accepts nothing

	// IsDraining reports whether the node is stopping.
	IsDraining func() bool
}

// Server serves the HTTP/2 connections of one loop. Each turn of the loop must call
// [Server.StartRequests], and end with [Server.Flush].
type Server struct {
	options  Options
	memory   *loop.Memory
	parser   *parser
	output   *output
	names    names // of requests, in canonical form
	arrivals []arrival
}

// arrival is a request that has not been passed to the router yet.
type arrival struct {
	stream  *stream
	request *http.Request // nil: it is refused
	refusal error
}

// NewServer returns the server of a loop.
func NewServer(o Options) *Server {
	return &Server{options: o, memory: o.Loop.Budget.Node, parser: newParser(), output: newOutput(), names: names{spell: http.CanonicalHeaderKey}}
}

// Serve takes over a connection whose next input is the client's preface.
func (s *Server) Serve(raw *loop.Conn) {
	c := &conn{
		server: s, raw: raw, decoder: hpack.NewDecoder(headerTableBytes, s.parser.emit),
		since: s.now(), progressAt: -netpoll.CloseTimeout, receivedAt: -progressWithin,
		credit: newCredit(s.now()), inflow: inflow{room: connWindow},
		window: defaultWindow, initialWindow: defaultWindow,
	}
	s.memory.AddConnection(connBytes)
	raw.SetHandler(c)
	c.rearm()
	_ = c.frames().WriteSettings(
		http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: maxStreams},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: maxHeaderBytes},
	)
	_ = c.frames().WriteWindowUpdate(0, connWindow-defaultWindow)
}

// StartRequests passes the requests of this turn to the router, unless they have been reset already.
func (s *Server) StartRequests() {
	for i, a := range s.arrivals {
		s.arrivals[i] = arrival{}
		if !a.stream.ended {
			s.options.Loop.Guard(a.stream.conn.raw.ID(), func() { a.stream.start(a.request, a.refusal) })
		}
	}
	s.arrivals = s.arrivals[:0]
}

// Flush sends the frames that are still buffered.
func (s *Server) Flush() {
	if c := s.output.owner; c != nil && c.ending != closed {
		s.options.Loop.Guard(c.raw.ID(), s.output.flush)
	}
}

func (s *Server) now() time.Duration { return s.options.Loop.Uptime() }
