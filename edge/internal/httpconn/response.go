package httpconn

import (
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/http1"
)

// Defer announces that the response follows later. Until then the connection has no
// deadline, and both the next request and a drain wait.
func (c *Conn) Defer() {
	c.pending = true
	c.conn.Loop().Hold()
	c.conn.ExpireAfter(0)
}

func (c *Conn) endPending() {
	if !c.pending {
		return
	}
	c.pending = false
	if c.exchange != nil {
		c.exchange.endHandler()
	}
	c.conn.Loop().Unhold()
}

// Respond sends the response to the current request. If last, it then closes the connection.
func (c *Conn) Respond(w *http1.Response, last bool) {
	if x := c.exchange; x != nil && (x.closeAfter || x.awaitsContinue) {
		last = true // the start of the next request is unknown
	}
	if last {
		w.Fields.Set("Connection", "close")
	}
	if w.IsShared() && !w.NoBody {
		c.respond(w.Head(), w.Body, last)
	} else {
		c.respond(w.Bytes(), nil, last)
	}
}

// RespondBytes is Respond for an encoded response.
func (c *Conn) RespondBytes(response []byte, last bool) { c.respond(response, nil, last) }

// respond sends an encoded response, or its head and a body that never changes.
func (c *Conn) respond(response, sharedBody []byte, last bool) {
	c.endPending()
	if x := c.exchange; x != nil && (x.framing.Ended() || x.closeAfter || x.awaitsContinue || c.conn.IsStream()) {
		c.exchange = nil
	}
	c.conn.SetHandler(c)
	c.server.Limiter.ReaderLeft(c.conn.Client) // before the client can have the response and send the next request
	if sharedBody == nil {
		c.conn.Send(response)
	} else {
		c.conn.SendShared(response, sharedBody)
	}
	switch {
	case c.conn.Closed():
	case c.exchange != nil:
		c.exchange.dropBody(last)
	default:
		c.finish(last)
	}
}

// finish continues after the response is sent and the request is consumed.
func (c *Conn) finish(last bool) {
	if last {
		c.conn.LingerWhileSending(c.server.patience)
		return
	}
	c.conn.ExpireAfter(c.server.IdleTimeout)
	if c.conn.Backlog() == 0 {
		c.nextRequest()
	}
}

// nextRequest continues after the socket has accepted the whole response.
func (c *Conn) nextRequest() {
	c.conn.Leave()
	c.conn.Unpause()
}

// yield sends the collected responses and leaves the client's next requests for another
// turn of the loop, so that other clients do not wait too long.
func (c *Conn) yield() {
	c.conn.Flush()
	c.conn.Pause()
	c.conn.Loop().PostFor(c.conn.ID(), func() {
		if c.Active() && c.conn.Backlog() == 0 { // otherwise it continues when the backlog is flushed
			c.conn.Unpause()
		}
	})
}

// refuseHead responds with an error and closes the connection, because the start of the
// next request is unknown.
func (c *Conn) refuseHead(err error) {
	w := http1.NewResponse(nil)
	c.server.Metrics.Refused(api.ErrorOf(err).Code)
	api.WriteProblem(w, err)
	c.Respond(w, true)
}
