package httpconn

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"os"
	"strconv"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// exchange is a request with a running handler or an incomplete body.
type exchange struct {
	owner          *Conn
	framing        http1.Framing
	body           *body              // passes the body to the handler; nil: the body is dropped
	cancel         context.CancelFunc // cancels the handler's context
	size           int                // bytes of the body that were received
	charged        int                // those of them that are charged to the budget
	awaitsContinue bool               // the client sends its body only after "100 Continue"
	closeAfter     bool               // close the connection after the body
	isPoll         bool               // see Server.IsPoll
}

func (c *Conn) newExchange(r *http.Request) *exchange {
	c.exchange = &exchange{owner: c, framing: c.framingOf(r), awaitsContinue: http1.HasBody(r) && http1.ExpectsContinue(r)}
	return c.exchange
}

// Active implements [loop.Owner].
func (x *exchange) Active() bool { return x.owner.Active() && x.owner.exchange == x }

// startHandler runs a request's handler on a goroutine.
func (x *exchange) startHandler(head *http.Request) {
	c := x.owner
	l, d := c.conn.Loop(), c.conn.ID()
	client := &admission.Client{Request: head}
	ctx, cancel := context.WithCancel(client.Context(c.server.Running))
	if c.conn.Client != nil {
		ctx = limits.WithClient(ctx, c.conn.Client)
	}
	x.cancel, x.isPoll = cancel, c.server.IsPoll != nil && c.server.IsPoll(head)
	r, w := head.WithContext(ctx), &meteredResponse{Response: http1.NewResponse(head), memory: c.conn.Memory(), exempt: x.isPoll}
	r.Body = http.NoBody
	if addr := c.conn.Addr(); addr != nil {
		r.RemoteAddr = addr.String()
	}
	c.Defer() // handlers have their own time limits
	if !x.framing.Ended() {
		x.body = &body{more: make(chan struct{}, 1), awaitsContinue: x.awaitsContinue, wanted: func() { l.PostFor(d, x.readBody) }}
		r.Body = x.body
		c.conn.ExpireAfter(api.BodyTimeout)
	}
	l.Go(loop.Job{
		Owner: x, Conn: d, Client: client,
		Work: func() error { return runHandler(c.server.Handler, w, r) },
		Done: func(err error) {
			w.refund()
			if err != nil {
				c.conn.Close()
				return
			}
			c.Respond(w.Response, r.Close || http1.HasToken(w.Fields["Connection"], "close"))
		},
		Discard: w.refund,
	})
}

// runHandler returns an error if the handler aborted its response, or the node has no memory for it.
func runHandler(h http.Handler, w *meteredResponse, r *http.Request) (err error) {
	defer func() {
		if reason := recover(); reason == http.ErrAbortHandler {
			err = http.ErrAbortHandler
		} else if reason != nil {
			panic(reason)
		}
	}()
	h.ServeHTTP(w, r)
	w.WriteHeader(http.StatusOK)
	if bodyAllowed(w.Status) && w.Fields.Get("Content-Length") == "" {
		w.Fields.Set("Content-Length", strconv.Itoa(len(w.Body)))
	}
	return w.refusal
}

func bodyAllowed(status int) bool {
	return status >= 200 && status != http.StatusNoContent && status != http.StatusNotModified
}

// readBody reads more of the body, because the handler has used what there was. If the
// client waits for "100 Continue", it gets that first.
func (x *exchange) readBody() {
	if !x.Active() {
		return
	}
	if x.awaitsContinue {
		x.awaitsContinue = false
		x.owner.conn.Send([]byte("HTTP/1.1 100 Continue\r\n\r\n"))
	}
	x.owner.conn.Unpause()
}

// consumeBody uses a part of the request's body at the start of b.
func (x *exchange) consumeBody(b []byte) (n int) {
	c := x.owner.conn
	data, n, err := x.framing.Take(b)
	x.size += len(data)
	switch {
	case err != nil:
		x.abortBody(protocol.BadRequest.Errorf("%v; nothing was stored", err))
		return len(b)
	case x.body != nil:
		if err := x.charge(len(data)); err != nil {
			x.abortBody(err)
		} else if x.body.add(data) {
			c.Pause()
		}
	case x.size > api.MaxDiscard:
		x.abortBody(api.TooLarge(api.MaxDiscard))
		return len(b)
	}
	if x.framing.Ended() && !c.Closed() {
		x.bodyEnded()
	}
	return n
}

// charge accounts for more bytes of the body. The handler's buffer grows by doubling, so
// the node is charged twice.
func (x *exchange) charge(n int) error {
	c := x.owner.conn
	x.charged += n
	c.Loop().Budget.Add(loop.Uploads, n)
	c.Receiving(x.size, api.BodyTimeout)
	err := cmp.Or(c.Memory().Grow(n, x.size), c.Memory().Receive(n, x.size))
	if err != nil {
		return err
	}
	if x.size > loop.ReadBuffer && c.Loop().Budget.Exceeded(loop.Uploads) {
		return protocol.Overloaded.Errorf("too many large requests are in progress on this node; nothing was stored, retry later")
	}
	return nil
}

// AbortInput implements [loop.Aborter].
func (c *Conn) AbortInput(reason *protocol.Error) {
	switch {
	case c.partial && reason == nil:
		c.server.Metrics.Reached.Add(limits.Handshake)
		c.conn.Close()
	case c.partial:
		c.refuseHead(reason)
	case c.exchange == nil: // a stream that has its response
	case reason == nil:
		c.exchange.abortBody(os.ErrDeadlineExceeded)
	default:
		c.exchange.abortBody(reason)
	}
}

// abortBody ends a body before its end. The start of the next request is unknown
// then, so the connection is closed after the answer.
func (x *exchange) abortBody(err error) {
	x.closeAfter = true
	switch {
	case x.body != nil:
		x.body.end(err)
		x.body = nil
	case !x.owner.pending:
		x.owner.exchange = nil
		x.owner.conn.Linger()
	}
}

// bodyEnded continues after the last byte of the body.
func (x *exchange) bodyEnded() {
	c := x.owner
	if !c.pending {
		c.exchange = nil
		c.finish(x.closeAfter)
		return
	}
	c.conn.ExpireAfter(0)
	c.conn.Receiving(0, 0)
	if x.body != nil {
		x.body.end(io.EOF)
	}
}

// endHandler ends the handler's part, after its response or when the connection is closed.
func (x *exchange) endHandler() {
	x.cancel()
	x.cancel = nil // its context holds the request, and the rest of the body may take long
	if x.body != nil {
		x.body.end(io.ErrUnexpectedEOF)
		x.body = nil
	}
	x.owner.conn.Loop().Budget.Add(loop.Uploads, -x.charged)
	x.owner.conn.Memory().Add(-x.charged)
	x.owner.conn.Memory().EndBody(x.charged)
	x.owner.conn.Receiving(0, 0)
}

// dropBody skips the part of the body that the handler did not read. If last, it
// then closes the connection.
func (x *exchange) dropBody(last bool) {
	x.size, x.closeAfter = 0, last
	x.owner.conn.ExpireAfter(api.DiscardTimeout)
	x.owner.conn.Unpause()
}
