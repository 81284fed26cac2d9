package httpconn

import (
	"context"
	"net/http"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/internal/loop"
)

// Responder serves the requests of a route on the loop. It ignores request bodies.
type Responder interface {
	Serve(*Request)
	// Refuse responds with an error, in the form that the route's clients understand.
	Refuse(*Request, error)
}

// Request is a request that a [Responder] serves.
type Request struct {
	*http.Request
	Conn      *Conn
	Principal *auth.Principal // nil: not identified, or authentication is off

	responder Responder
	response  *http1.Response
	counted   bool
}

// NewRequest returns the connection's current request.
func (c *Conn) NewRequest(r *http.Request, to Responder) *Request {
	return &Request{Request: r, Conn: c, responder: to}
}

// Writer returns the response under construction.
func (r *Request) Writer() *http1.Response {
	if r.response == nil {
		r.response = http1.NewResponse(r.Request)
	}
	return r.response
}

// Respond sends what was written to Writer.
func (r *Request) Respond() { r.Conn.Respond(r.Writer(), r.Close) }

// Refuse responds with an error.
func (r *Request) Refuse(err error) { r.responder.Refuse(r, err) }

// Await runs work outside the loop, and then done unless the connection has closed. Later
// input waits until then. The context carries an [admission.Client].
func (r *Request) Await(work func(context.Context) error, done func(error)) {
	c, client := r.Conn, &admission.Client{Request: r.Request}
	ctx := client.Context(c.server.Running)
	c.waiting = true // but not paused, so that the loop sees the client leave
	c.conn.ExpireAfter(loop.ResponseTimeout)
	c.conn.Loop().Go(loop.Job{Owner: c, Conn: c.conn.ID(), Client: client, Work: func() error { return work(ctx) }, Done: func(err error) {
		c.waiting = false
		c.conn.Continue(func() { done(err) })
	}})
}
