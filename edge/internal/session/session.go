package session

import (
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/fanout"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Session is a client's identity and subscriptions on one transport.
type Session struct {
	hub           *Hub
	conn          *loop.Conn
	principal     *auth.Principal // nil: authentication is off
	subscriptions *subscription   // a linked list, in the order of their next turns
}

// Start hands a connection to a transport and starts its session.
func (h *Hub) Start(t Transport, c *loop.Conn, who *auth.Principal) {
	s := t.Session()
	*s = Session{hub: h, conn: c}
	c.SetHandler(t)
	s.setPrincipal(who)
}

// Of returns the session of a connection, nil if it has none.
func Of(c *loop.Conn) *Session {
	if t, ok := c.Handler().(Transport); ok {
		return t.Session()
	}
	return nil
}

// Active reports whether the session's transport still has the connection.
func (s *Session) Active() bool { return Of(s.conn) == s }

// Hub returns the hub of the session's loop.
func (s *Session) Hub() *Hub { return s.hub }

// Conn returns the connection, which may only be used while the session is active.
func (s *Session) Conn() *loop.Conn { return s.conn }

// Principal returns the client's identity, nil if authentication is off.
func (s *Session) Principal() *auth.Principal { return s.principal }

// Unverified reports whether the client has connected without a credential, where others have one.
func (s *Session) Unverified() bool { return s.principal == anonymous || s.principal.IsGuest() }

func (s *Session) transport() Transport { return s.conn.Handler().(Transport) }

// pager returns nil unless the transport is a pager.
func (s *Session) pager() fanout.Pager {
	p, _ := s.conn.Handler().(fanout.Pager)
	return p
}

// Kind returns the kind of the transport.
func (s *Session) Kind() protocol.Transport { return s.transport().Kind() }

// opening reports whether the transport has not accepted the request yet.
func (s *Session) opening() bool { return s.Kind() == protocol.TransportHTTP }

// ClientName returns the token's subject, or otherwise the name that the transport knows.
func (s *Session) ClientName() string {
	if s.principal != nil && s.principal != anonymous {
		return s.principal.Subject
	}
	if t, ok := s.transport().(Named); ok {
		return t.ClientName()
	}
	return ""
}

// SignedIn moves the connection to the user that [Session.ClientName] has come to name.
func (s *Session) SignedIn() {
	id, named := users.Of(s.principal, s.ClientName())
	if named {
		s.conn.UserSignedIn(id)
	}
}

// Admit counts the client against the node's limit of readers.
func (s *Session) Admit() error {
	h := s.hub
	if h.IsDraining() {
		return ErrDraining()
	}
	if m := s.conn.Memory(); m.Pressure() == loop.Full {
		return m.Reject("another subscriber")
	}
	if !s.conn.Admit(h.Limits.Readers) {
		h.Metrics.Reached.Add(limits.Readers)
		return protocol.TooManyReaders.Errorf("this node serves %d subscribers, the maximum (--max-readers); try another node", h.Limits.Readers)
	}
	return nil
}

// Handle does what is the same for all transports. It reports whether the transport
// should handle the event too: the session is active and has accepted its request.
func (s *Session) Handle(e loop.Event) bool {
	switch {
	case e == loop.Released:
		s.conn.UserDisconnected(protocol.ClosedByClient) // unless the node has given its own reason
		s.StopReading()
	case e == loop.EOF, e == loop.Deadline && s.opening():
		s.conn.Close()
	case e == loop.Alarm:
		s.checkExpiry()
	case e == loop.Deadline && s.pager() == nil && s.conn.Stalled(s.hub.Limits.StallTimeout):
		s.hub.Metrics.Reached.Add(limits.Stall)
		s.hub.Metrics.Closed(wire.CloseTooSlow)
		s.conn.UserDisconnected(protocol.ClosedTooSlow)
		s.conn.Close() // without a notice, which would not arrive either
	case e == loop.Flushed:
		s.takeTurns()
	}
	return s.Active() && !s.opening()
}

// ExpireAfter sets the next deadline of a streamer. While there is a backlog, the stall
// timeout applies instead: a keep-alive could not overtake the backlog.
func (s *Session) ExpireAfter(d time.Duration) {
	if !s.Active() {
		return
	}
	if s.conn.Backlog() > 0 {
		d = s.hub.Limits.StallTimeout
	}
	s.conn.ExpireAfter(d)
}

// Disconnect ends the session.
func (s *Session) Disconnect(r Reason) {
	switch {
	case !s.opening():
		s.conn.UserDisconnected(r.closeReason())
		s.transport().Disconnect(r)
	case r != Draining: // the transport checks for a drain when it accepts the request
		s.conn.Close()
	}
}

// run runs work outside the loop.
func (s *Session) run(work func() error, done func(error)) {
	s.conn.Loop().Go(loop.Job{Owner: s, Conn: s.conn.ID(), Work: work, Done: done})
}
