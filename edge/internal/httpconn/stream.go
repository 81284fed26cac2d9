package httpconn

import (
	"math"
	"net/http"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/loop"
)

// ServeStream serves the only request of an HTTP/2 stream. The connection's input is the body, up to [loop.EOF].
// r.Close must be set, so that the response ends the connection.
func (s *Server) ServeStream(c *loop.Conn, r *http.Request) { s.acceptStream(c).handleRequest(r) }

// RefuseStream responds with an error to the request of an HTTP/2 stream.
func (s *Server) RefuseStream(c *loop.Conn, err error) { s.acceptStream(c).refuseHead(err) }

func (s *Server) acceptStream(raw *loop.Conn) *Conn {
	c := &Conn{server: s, conn: raw}
	raw.SetHandler(c)
	raw.ExpireAfter(s.HeadTimeout)
	return c
}

// framingOf returns the framing of a request's body. That of a stream has no end of its own: a body with the declared
// length is still malformed if more follows.
func (c *Conn) framingOf(r *http.Request) http1.Framing {
	if c.conn.IsStream() && http1.HasBody(r) {
		return http1.FramingOf(&http.Request{ContentLength: math.MaxInt64})
	}
	return http1.FramingOf(r)
}

// streamEnded handles the end of a stream's body.
func (c *Conn) streamEnded() {
	if x := c.exchange; x != nil && !x.closeAfter {
		x.framing = http1.Framing{}
		x.bodyEnded()
	}
}
