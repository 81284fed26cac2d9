package edge

import (
	"cmp"
	"net/http"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/h2"
	"github.com/pushd/pushd/edge/internal/httpconn"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/native"
	"github.com/pushd/pushd/edge/internal/post"
	"github.com/pushd/pushd/edge/internal/session"
	"github.com/pushd/pushd/edge/internal/socket"
)

// worker connects the layers on one event loop. It is the loop's [loop.Worker] and the
// [httpconn.Router] of its connections.
type worker struct {
	server  *Server
	hub     *session.Hub
	http    httpconn.Server
	http2   *h2.Server
	posts   post.Publisher
	events  *readRoute            // pushd's own routes that read events
	sockets map[string]*readRoute // Options.Sockets, by path
}

func (s *Server) newWorker(l *loop.Loop) loop.Worker {
	w := &worker{server: s, hub: s.sessions.NewHub(l), sockets: map[string]*readRoute{}}
	w.events = &readRoute{worker: w, Route: socket.Route{Endpoint: native.Endpoint{}}}
	for _, route := range s.options.Sockets {
		w.sockets[route.Path] = &readRoute{worker: w, Route: route, onlySockets: true}
	}
	w.posts = post.Publisher{Hub: w.hub, Loop: l, Errors: w.events}
	w.http = httpconn.Server{
		Router: w, Handler: s, Running: s.running, Limiter: &s.limiter, Metrics: &s.metrics,
		HeadTimeout: s.options.Limits.HandshakeTimeout, IdleTimeout: s.options.Limits.IdleTimeout, StallTimeout: s.options.Limits.StallTimeout,
		IsDraining: w.hub.IsDraining, IsProbe: isProbe, IsPoll: isPull, MaxExcess: max(1, maxExcess/s.options.loops),
	}
	w.http2 = h2.NewServer(h2.Options{
		Loop: l, Router: &w.http, Metrics: &s.metrics, IsDraining: w.hub.IsDraining,
		HeadTimeout: w.http.HeadTimeout, BodyTimeout: api.BodyTimeout, IdleTimeout: w.http.IdleTimeout, StallTimeout: w.http.StallTimeout,
	})
	return w
}

func (w *worker) Accept(c *loop.Conn) {
	if c.Client != nil && c.Client.HTTP2 {
		w.http2.Serve(c)
	} else {
		w.http.Accept(c)
	}
}

func (w *worker) Turn() (more bool) {
	w.http2.StartRequests()
	w.posts.Submit()
	more = w.hub.Fanout.Turn()
	w.posts.Submit() // a response to a poll may have released a pipelined POST
	w.http2.Flush()
	return more
}

func (w *worker) Responder(r *http.Request) httpconn.Responder {
	route := w.server.routes.Find(r)
	if !route.Reads(r) {
		return nil
	}
	return cmp.Or(w.sockets[route.Path], w.events)
}
