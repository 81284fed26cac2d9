package gaptest

import (
	"context"
	"slices"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// subscriber is a client. Like a real one, it remembers only its selectors and a cursor.
type subscriber struct {
	oracle
	world   *world
	options broker.SubscribeOptions

	selectors []protocol.Selector
	changed   bool   // the cursor was not issued for these selectors
	after     string // a start or a cursor

	stream   *broker.Subscription // nil unless it is connected
	streamOn *broker.Broker
}

// request is one read.
type request struct {
	node      *node
	limit     int
	take      int  // items after which the connection breaks; 0: it does not
	streaming bool // the subscription stays open, and does not wait for lagging replicas
}

// clone returns a disconnected subscriber that has received the same.
func (s *subscriber) clone() *subscriber {
	c := *s
	c.oracle, c.stream, c.streamOn = s.oracle.clone(), nil, nil
	return &c
}

func (s *subscriber) disconnect() {
	if s.stream != nil {
		s.stream.Close()
	}
	s.stream, s.streamOn = nil, nil
}

// read gets a page, and reports whether the subscriber has taken all of it and is up to date.
func (s *subscriber) read(q request) (upToDate bool) {
	if !q.streaming || s.changed || s.streamOn != q.node.broker() {
		s.disconnect()
	}
	before := s.progress(q.node)
	start, err := wire.ParseStart(s.after, q.node.now())
	if err == nil && s.stream == nil {
		s.stream, err = q.node.broker().Subscribe(s.selectors, start, s.options)
		s.streamOn = q.node.broker()
	}
	if err != nil {
		fail("rejected", "cursor of %d characters: %v", len(s.after), err)
	}
	page, ok := s.fetch(q)
	if len(q.node.asked) > maxReads {
		fail("stall", "one page takes more than %d remote reads", maxReads)
	}
	if ok && s.changed {
		s.choose(s.selection(q.node, start, before))
		s.changed = false
	}
	if q.take > 0 && q.take <= len(page.Items) {
		page = broker.Batch{Items: page.Items[:q.take], Cursor: page.Items[q.take-1].Cursor}
		q.streaming = false
	}
	if ok {
		s.receive(page)
	}
	if !ok || !q.streaming {
		s.disconnect()
	}
	return page.UpToDate
}

// fetch returns the next page. ok is false if the subscription has not begun, or has ended as documented.
func (s *subscriber) fetch(q request) (page broker.Batch, ok bool) {
	if synctest.Wait(); !s.stream.Begun() {
		if s.stream.Settle(context.Background()); !s.stream.Begun() {
			s.world.print("unavailable")
			return page, false
		}
	}
	var err error
	if q.streaming {
		for try := 0; try < 4 && err == nil && len(page.Items) == 0; try++ {
			if page, err = s.stream.Pull(q.limit); page.UpToDate && len(page.Items) == 0 && s.stream.Arm(func() {}) {
				break
			}
			synctest.Wait() // for responses of other nodes
		}
	} else {
		page, err = s.stream.Poll(context.Background(), q.limit)
	}
	synctest.Wait()
	switch code := protocol.CodeOf(err); {
	case err == nil:
		return page, true
	case code == protocol.BadRequest && s.changed && len(s.selections) > 0: // the additions do not fit into a cursor
		s.selectors, s.changed = s.selections[len(s.selections)-1].selectors, false
	case code != protocol.EventsGone || !s.options.OnGapError:
		fail("rejected", "%v", err)
	}
	s.world.print("error %s", protocol.CodeOf(err))
	return broker.Batch{}, false
}

func (s *subscriber) receive(page broker.Batch) {
	for _, item := range page.Items {
		if g := item.Gap; g != nil {
			s.world.print("gap %s %d-%d %s%s", g.Topic, g.From, g.To, g.Reason, map[bool]string{true: " from_unknown"}[g.FromUnknown])
			s.receiveGap(g)
		} else {
			s.world.print("%s %d", item.Event.Topic, item.Event.Offset)
			s.receiveEvent(&item.Event.Event)
		}
		s.parse(item.Cursor)
	}
	s.after = page.Cursor
}

// parse checks that nodes accept a cursor, since the subscriber resumes from only some.
func (s *subscriber) parse(cursor string) wire.Cursor {
	salt, _ := s.edge.broker().CursorSalt()
	c, err := wire.ParseCursor(cursor, salt)
	if err != nil {
		fail("rejected", "cursor of %d characters: %v", len(cursor), err)
	}
	return c
}

// progress returns how far each storage node has applied each log, and forgets which of them a node has asked.
func (s *subscriber) progress(asking *node) map[*node][]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	asking.asked = nil
	serials := map[*node][]int{}
	for _, n := range s.storage {
		for _, r := range n.replicas {
			serials[n] = append(serials[n], r.serial())
		}
	}
	return serials
}

// selection describes a start or change that a node has just served, itself or through the nodes that it asked.
func (s *subscriber) selection(on *node, start wire.Start, before map[*node][]int) selection {
	if start.Kind == wire.StartCursor {
		start = wire.Start{Kind: wire.StartEarliest}
	}
	sources := slices.Clone(on.asked)
	if on != s.edge {
		sources = append(sources, on)
	} else {
		sources = append(sources, s.leader.Load())
	}
	out := selection{selectors: s.selectors, start: start, routing: s.truth.routing, serial: s.truth.serial}
	for p := range s.logs {
		from, to := never, 0
		for _, n := range sources {
			from, to = min(from, before[n][p]), max(to, n.replicas[p].serial())
		}
		out.from, out.to = append(out.from, from), append(out.to, to)
	}
	return out
}

// pages returns how many reads a subscriber may need for the log: an event and a gap for each position, at most.
func (s *subscriber) pages() int { return 2*len(s.truth.events) + 10*len(s.logs) + 10 }

// drain reads until the subscriber is up to date, and checks that nothing is left. No node may be paused.
func (s *subscriber) drain(q request) {
	for _, q.node = range []*node{q.node, s.leader.Load()} { // a feed that has lost its source may be a second behind
		for n := s.pages(); !s.read(q); n-- {
			if n == 0 {
				fail("stall", "not up to date after %d pages", s.pages())
			}
		}
	}
	s.requireComplete()
	if c := s.parse(s.after); len(c.Removed) > 0 || slices.ContainsFunc(c.Partitions, func(p wire.PartitionCursor) bool { return p.Began > 0 }) {
		fail("size", "an up-to-date cursor holds more than positions: %+v", c)
	}
}

// outrun reads the retained events while a topic gets an event, and may lose one, before each page.
func (s *subscriber) outrun(q request, busy string) {
	if q.node == s.edge {
		time.Sleep(time.Second + tick) // until a feed without a source stops serving polls
		synctest.Wait()
	}
	serial, pages := s.truth.serial, s.pages()
	for n := 0; s.changed || s.lacksRetained(serial); n++ {
		if n == pages {
			fail("stall", "retained events are still missing after %d pages", n)
		}
		s.world.publish([]string{busy})
		s.read(q)
	}
}
