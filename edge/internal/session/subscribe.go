package session

import (
	"github.com/pushd/pushd/edge/internal/fanout"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// Subscribe opens a read of mode [Stream] or [Wait]. The transport receives the result in
// Subscribed. id is the client's name for the subscription and may be nil.
func (s *Session) Subscribe(p Permit, id *uint64) {
	sub := &subscription{session: s, id: id}
	sub.Sink = sub
	if p.grant != nil || p.query.Attendee != nil {
		sub.extras = &extras{grant: p.grant}
	}
	start, err := p.start(s.hub.Service)
	if err == nil {
		err = s.checkRoom(id)
	}
	if err == nil {
		err = s.checkMemory(p)
	}
	if err != nil {
		sub.reject(p, err)
		return
	}
	if p.query.Attendee == nil && sub.Join(p.read(), start) {
		sub.announce(p, false)
		return
	}
	if s.Active() { // Join may have failed another subscription on a broken socket
		sub.Open(p.read(), start, s, func(o *fanout.Opened, err error) { sub.opened(p, o, err) })
	}
	if s.Active() && s.opening() { // input waits until the transport accepts the request and unpauses
		s.conn.Pause()
		s.conn.ExpireAfter(loop.ResponseTimeout)
	}
}

func (s *Session) checkRoom(id *uint64) error {
	count, most := 0, s.hub.Limits.Subscriptions
	for sub := range s.all {
		if count++; count >= most {
			s.hub.Metrics.Reached.Add(limits.Subscriptions)
			return protocol.TooManyReaders.Errorf("this connection has %d subscriptions, the maximum (--max-subscriptions); unsubscribe from one, or use another connection", most)
		}
		if id != nil && sub.id != nil && *sub.id == *id {
			return protocol.BadRequest.Errorf("subscription %d already exists; give each subscribe its own id", *id)
		}
	}
	return nil
}

func (s *subscription) opened(p Permit, o *fanout.Opened, err error) {
	switch {
	case err != nil:
		s.reject(p, err)
	case s.Finisher() != nil && o.Ended():
		o.Close()
		s.reject(p, ErrTopicsEnded)
	case s.Finisher() != nil && o.Exhausted():
		o.Close()
		s.reject(p, ErrTopicsDeleted)
	case p.query.Attendee != nil:
		s.attend(p, o)
	default:
		s.begin(p, o)
	}
}

// attend makes the client present in the topics, and then begins.
func (s *subscription) attend(p Permit, o *fanout.Opened) {
	h, l, d := s.session.hub, s.Conn().Loop(), s.Conn().ID()
	var wake func()
	if p.mode == Stream {
		wake = func() { h.changes.schedule(s) }
	}
	memory, size := l.Budget.Node, o.Size()
	if size > loop.Allowance && memory.Pressure() >= loop.Tight {
		o.Close()
		s.reject(p, memory.Reject("this subscription"))
		return
	}
	memory.Add(size)
	var a *topicPresence
	h.joins.run(l, p.query.Selectors[0].String(), loop.Job{
		Owner: s.session, Conn: d,
		Work: func() (err error) {
			a, err = h.attend(h.Running, p.query, wake)
			return err
		},
		Done: func(err error) {
			memory.Add(-size)
			if err != nil {
				o.Close()
				s.reject(p, err)
				return
			}
			s.extras.presence = a
			s.begin(p, o)
		},
		Discard: func() {
			memory.Add(-size)
			o.Close()
			a.end(a.grace())
		},
	})
}

func (s *subscription) begin(p Permit, o *fanout.Opened) {
	s.Begin(o)
	s.announce(p, o.HasGap())
	s.resume()
}

// announce adds the subscription to its session and tells the transport.
func (s *subscription) announce(p Permit, gap bool) {
	s.next, s.session.subscriptions = s.session.subscriptions, s
	s.Conn().Memory().Add(s.cost())
	s.session.transport().Subscribed(Subscribed{ID: s.id, Query: p.query, Cursor: s.Cursor(), Gap: gap, Members: s.presence().lists()}, nil)
}

func (s *subscription) reject(p Permit, err error) {
	s.session.transport().Subscribed(Subscribed{ID: s.id, Query: p.query}, err)
}

// Unsubscribe removes topics from the subscriptions. Their other topics continue where
// they are. It returns false if the client is subscribed to none of them.
func (s *Session) Unsubscribe(gone []protocol.Selector) (found bool) {
	for sub := range s.all {
		found = sub.remove(gone) || found
	}
	return found
}

// UnsubscribeOne is [Session.Unsubscribe] for the subscription with an ID. Without topics it ends it.
func (s *Session) UnsubscribeOne(id uint64, gone []protocol.Selector) (found bool) {
	for sub := range s.all {
		switch {
		case sub.id == nil || *sub.id != id:
		case len(gone) == 0:
			sub.end(0)
			return true
		default:
			return sub.remove(gone)
		}
	}
	return false
}

// StopReading ends all subscriptions. The client stays present for the grace period.
func (s *Session) StopReading() {
	for sub := range s.all {
		sub.end(sub.grace())
	}
}

// UnsubscribeAll ends all subscriptions of a client that will not reconnect. It leaves
// its topics without a grace period.
func (s *Session) UnsubscribeAll() {
	for sub := range s.all {
		sub.end(0)
	}
}

// Only returns the session's subscription if it has exactly one, otherwise nil.
func (s *Session) Only() *fanout.Subscription {
	if s.subscriptions == nil || s.subscriptions.next != nil {
		return nil
	}
	return &s.subscriptions.Subscription
}

// Topics iterates over the topics and patterns of all subscriptions.
func (s *Session) Topics(yield func(protocol.Selector) bool) {
	for sub := range s.all {
		for _, t := range sub.Read().Selectors {
			if !yield(t) {
				return
			}
		}
	}
}

// Filters iterates over the topics and filters of the subscriptions that have one.
func (s *Session) Filters(yield func([]protocol.Selector, *protocol.Filter) bool) {
	for sub := range s.all {
		if read := sub.Read(); read.Filter != nil && !yield(read.Selectors, read.Filter) {
			return
		}
	}
}

// all iterates over the subscriptions. The loop's body may end any of them.
func (s *Session) all(yield func(*subscription) bool) {
	for sub := s.subscriptions; sub != nil; sub = sub.next {
		if sub.Active() && !yield(sub) {
			return
		}
	}
}
