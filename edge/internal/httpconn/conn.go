package httpconn

import (
	"bytes"
	"io"
	"net/http"
	"os"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// preface is what an HTTP/2 connection without TLS begins with (RFC 9113 §3.4).
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// Conn is the [loop.Handler] of a connection that sends HTTP requests.
type Conn struct {
	server    *Server
	conn      *loop.Conn
	exchange  *exchange // nil: no handler runs, and no body is incomplete
	peer      string    // see senderOf
	pending   bool      // see Defer
	waiting   bool      // see Request.Await
	partial   bool      // the start of a request is buffered
	afterPOST bool      // the last request was a POST; some clients send a line break after it

	EndedPolls uint8 // consecutive long polls that began past the end of their topics
}

// Raw returns the underlying connection.
func (c *Conn) Raw() *loop.Conn { return c.conn }

// Active reports whether the connection is open and has not been handed over.
func (c *Conn) Active() bool { return c.conn.Handler() == loop.Handler(c) }

// Consume implements [loop.Handler].
func (c *Conn) Consume(b []byte) int {
	switch x := c.exchange; {
	case c.waiting, c.pending && (x == nil || x.framing.Ended() || x.closeAfter):
		c.conn.Pause() // the next request waits for this one's response
	case x != nil:
		return x.consumeBody(b)
	case c.conn.Client.Refused() != limits.None:
		return c.consumeExcess(b)
	case c.conn.Corked() > maxCorked:
		c.yield()
	case c.conn.Backlog() > 0:
		c.conn.Pause() // the client must read the last response first
	default:
		n := c.consumeHead(b)
		c.trackPartial(n, b)
		return n
	}
	return 0
}

// trackPartial limits the time and memory of an incomplete request, after consumeHead has used n bytes of b. Nobody
// has looked at its credential yet.
func (c *Conn) trackPartial(n int, b []byte) {
	switch {
	case n == 0 && len(bytes.TrimLeft(b, "\r\n")) > 0:
		c.partial = true
		c.conn.ReceivingUnverified(len(b), c.server.HeadTimeout)
	case c.partial:
		c.partial = false
		c.conn.Receiving(0, 0)
	}
}

// Handle implements [loop.Handler].
func (c *Conn) Handle(e loop.Event) {
	switch {
	case e == loop.EOF && c.conn.IsStream():
		c.streamEnded()
	case e == loop.EOF:
		c.receivedEOF()
	case e == loop.Deadline && c.exchange != nil:
		c.exchange.abortBody(os.ErrDeadlineExceeded)
	case e == loop.Deadline && c.conn.Sending(c.server.patience()):
		c.conn.ExpireAfter(c.server.StallTimeout)
	case e == loop.Deadline:
		if c.conn.HasInput() { // the request is incomplete
			c.server.Metrics.Reached.Add(limits.Handshake)
		}
		c.conn.Close()
	case e == loop.Flushed && !c.pending && !c.waiting:
		c.nextRequest()
	case e == loop.Released:
		c.endPending()
	}
}

// receivedEOF handles a client that has closed its sending side. It still gets its responses, unless it polls.
func (c *Conn) receivedEOF() {
	switch x := c.exchange; {
	case c.pending && x != nil && !x.framing.Ended():
		x.abortBody(io.ErrUnexpectedEOF)
		c.conn.Pause()
	case c.pending && x != nil && x.isPoll:
		c.conn.Close()
	case c.pending, c.waiting, c.conn.Backlog() > 0:
		c.conn.Pause()
	case c.conn.HasInput() && x == nil:
		c.refuseHead(protocol.BadRequest.Errorf("the request is incomplete"))
	default:
		c.conn.Close()
	}
}

// consumeHead handles the request at the start of b if its head (the request line
// and the headers) is complete.
func (c *Conn) consumeHead(b []byte) (n int) {
	if n := min(len(b), len(preface)); string(b[:n]) == preface[:n] {
		if n == len(preface) {
			return c.server.Router.ServeHTTP2(c.conn, b)
		}
		return 0
	}
	skipped := 0
	if c.afterPOST { // skip extra line breaks (RFC 9112 §2.2), as many as net/http skips
		for skipped < min(len(b), 4) && (b[skipped] == '\r' || b[skipped] == '\n') {
			skipped++
		}
	}
	if n = c.handleHead(b[skipped:]); n > 0 {
		n += skipped
	}
	return n
}

// handleHead parses the head at the start of b, unless it is known, and handles the
// request. It returns how many bytes it has used, 0 if it needs more.
func (c *Conn) handleHead(b []byte) int {
	place, head := c.server.known.place(b)
	if place != nil {
		if n := c.serveRepeated(place.known, &head, b); n > 0 {
			return n
		}
	}
	r, n, err := http1.ParseHead(b)
	switch {
	case err != nil:
		c.refuseHead(err)
		return len(b)
	case r == nil:
		return 0
	}
	body, wait := wholeBody(r, n, b[n:])
	if wait {
		return 0
	}
	c.afterPOST = r.Method == http.MethodPost
	if body > 0 || place != nil && !c.afterPOST && !http1.HasBody(r) {
		if k := c.server.Router.Shortcut(r); k != nil && k.Serve(c, b[n:n+body]) {
			if head.size() == n {
				r.Body = http.NoBody // the original holds a buffer
				place.known = &knownRequest{prefix: string(head.prefix), suffix: string(head.suffix), body: body, shortcut: k}
			}
			return n + body
		}
	}
	c.handleRequest(r)
	return n
}

// wholeBody returns the length of a request's body, which is at the start of b. It
// returns 0 if the request is not a POST with a short body of known length. wait is
// true if the body is incomplete.
func wholeBody(r *http.Request, head int, b []byte) (n int, wait bool) {
	if r.Method != http.MethodPost || r.ContentLength <= 0 || r.ContentLength > maxWholeBody || head > maxWholeHead || r.Header["Expect"] != nil {
		return 0, false
	}
	if n = int(r.ContentLength); n > len(b) {
		return 0, true
	}
	return n, false
}

// handleRequest passes a request to its responder, or starts its handler.
func (c *Conn) handleRequest(r *http.Request) {
	to := c.server.Router.Responder(r)
	if to == nil {
		c.newExchange(r).startHandler(r)
		return
	}
	request := c.NewRequest(r, to)
	if http1.HasBody(r) && c.newExchange(r).awaitsContinue { // the body is dropped after the response
		r.Close = true
	}
	to.Serve(request)
}
