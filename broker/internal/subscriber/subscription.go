package subscriber

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Options are the options of a reader besides topics and start.
type Options struct {
	Default    wire.StartKind // where to begin if the start does not say
	OnGapError bool           // end with the error events_gone at a gap, instead of going on
	Live       bool           // deliver events that are never stored, too
	OnlyNew    bool           // the reader has no right to older events: with a cursor of another cluster it begins at the latest event
	Deletions  bool           // report the deletion of a topic as a gap even if no event is lost; the reader is then never Done
}

// Subscription is one reader. It holds positions in the log, never events.
//
// A node may have a million idle subscriptions to one topic each. So a reader of one topic is parked when it has read
// everything: it then keeps only the fields here. Pull, Arm and Close belong to one goroutine at a time. Any goroutine
// may call a wake function.
type Subscription struct {
	hub       *Hub
	selectors []protocol.Selector
	listNode  listNode                  // in the registry, for the first selector; the others' are in state
	armed     atomic.Pointer[func()]    // the wake function, called once; nil: the reader does not wait
	live      atomic.Pointer[liveQueue] // nil until the first event that is never stored

	mu        sync.Mutex // guards what follows, up to closed
	state     *readState // nil: the reader is parked
	position  uint64     // of a parked reader
	offset    uint64     // of a parked reader: of the last event that it was given
	partition uint16     // of a parked reader
	splits    uint8      // the generation of the routing table that the positions are for
	closed    bool

	avoidDisk bool // see AvoidDisk
	needsDisk bool // an attempt that had to avoid the disk has failed, and no other has followed; guarded by mu
	options   optionSet
}

// Item is an event or a gap, as a reader gets it.
type Item struct {
	Event  *segment.Record
	Gap    *protocol.Gap
	Cursor string // the reader's cursor after the item; "" for an event that is never stored
}

// Batch is the result of one read.
type Batch struct {
	Items    []Item
	UpToDate bool   // nothing more is there now
	Ended    bool   // and nothing will follow: the reader names only topics, and has passed the end of each
	Cursor   string // after the last item, and after later events that are not for the reader
	Older    *Older // nil unless the batch comes from [Subscription.Before]
}

// Pull returns the events that are there, at most limit stored ones and a page of ephemeral ones. It never waits for
// events or for the network.
func (s *Subscription) Pull(limit int) (Batch, error) {
	b := newPage(limit)
	r := s.lock()
	defer s.unlock()
	if err := r.pull(b); err != nil {
		return Batch{}, err
	}
	return b.Batch, nil
}

// Poll calls Settle and returns the events that are there, at most limit. If a partition is on other nodes, Pull
// returns only what they have answered already. Poll waits a second for their answers, or until the page is full.
func (s *Subscription) Poll(ctx context.Context, limit int) (Batch, error) {
	asking, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	s.Settle(ctx)
	s.awaitRecent(asking)
	for b := newPage(limit); ; s.Settle(asking) {
		r := s.lock()
		recent := len(r.lagging()) == 0
		err := r.pull(b)
		b.UpToDate = b.UpToDate && (recent || b.Ended)
		s.unlock()
		switch {
		case err != nil:
			return Batch{}, err
		case !b.elsewhere || b.full() || asking.Err() != nil:
			return b.Batch, nil
		}
	}
}

// Cursor returns the reader's cursor.
func (s *Subscription) Cursor() string {
	r := s.lock()
	defer s.unlock()
	return r.cursorText()
}

// Begun reports whether the reader has a position. It has none yet while the leader of a partition that it reads is
// unknown or has not answered.
func (s *Subscription) Begun() bool {
	r := s.lock()
	defer s.unlock()
	return r.begun
}

// Cached reports whether the next Pull only reads memory. Otherwise it has to wait for the disk.
func (s *Subscription) Cached() bool {
	r := s.lock()
	defer s.unlock()
	// Pull resolves a pending start and reads from there, so resolve it first.
	if begun := r.begin(false); !begun || s.needsDisk {
		return !s.needsDisk
	}
	return !slices.ContainsFunc(r.cursors, func(c *partitionCursor) bool {
		p := s.hub.node.Local(c.partition)
		return p != nil && !p.Cached(new(c.query(1, 0)))
	})
}

// Selectors returns the topics and patterns that the reader follows. The caller must not change them.
func (s *Subscription) Selectors() []protocol.Selector { return s.selectors }

// Alone reports whether the reader follows one topic that no other reader on this node names.
func (s *Subscription) Alone() bool {
	return s.hasOneTopic() && !s.hub.readers.isNamedByOthers(s)
}

// Leads reports whether this node has the only replica of every partition that the reader follows. Then it lacks nothing
// that was acknowledged anywhere.
func (s *Subscription) Leads() bool {
	r := s.lock()
	defer s.unlock()
	return !r.isBlocked() && !slices.ContainsFunc(r.cursors, func(c *partitionCursor) bool { return !s.hub.node.Leaders.HasAllAcked(c.partition) })
}

// Wake calls the function of Arm, unless it was called before.
func (s *Subscription) Wake() {
	if wake := s.armed.Swap(nil); wake != nil {
		(*wake)()
	}
}

// Next waits until something is there, and returns it.
func (s *Subscription) Next(ctx context.Context, limit int) (Batch, error) {
	for {
		b, err := s.Pull(limit)
		if err != nil || len(b.Items) > 0 {
			return b, err
		}
		ready := make(chan struct{}, 1)
		if !s.Arm(func() { ready <- struct{}{} }) {
			continue
		}
		select {
		case <-ready:
		case <-ctx.Done():
			return b, ctx.Err()
		}
	}
}

// Close ends the subscription.
func (s *Subscription) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	s.armed.Store(nil)
	if s.state != nil {
		s.state.preparation.cancel()
		s.state.confirmation.stop()
		for _, c := range s.state.cursors {
			c.cancelFetch()
		}
	}
	s.hub.readers.remove(s)
	s.discardLive()
	s.hub.node.Feeds.Leave(s)
}

// lock locks mu and returns the reader's state, which it makes for a parked reader.
func (s *Subscription) lock() *readState {
	s.mu.Lock()
	if s.state == nil {
		s.unpark()
	}
	s.state.updateRouting()
	return s.state
}

func (s *Subscription) unpark() {
	r := newReadState(s)
	r.seen[0], r.begun = s.offset, true
	c := &r.only
	c.partition, c.position = s.partition, s.position
	c.follow(append(c.members[:0], 0))
	r.cursors = append(r.cursors, c)
	s.state = r
}

// unlock parks the reader if its whole state is a position in one topic, and unlocks mu.
func (s *Subscription) unlock() {
	defer s.mu.Unlock()
	r := s.state
	if !s.hasOneTopic() || !r.begun || r.foreign || r.failed != nil || r.filtering != nil || r.confirmation != nil || r.isUncertain() {
		return
	}
	c := r.cursors[0]
	if c.fetch != nil || c.deleted || c.ended || c.limits != (replica.Start{}) || c.owed().Any() || slices.ContainsFunc(r.removed, isDoubt) {
		return
	}
	s.partition, s.position, s.offset = c.partition, c.position, r.seen[0]
	s.state = nil
	r.recycle()
}

func (s *Subscription) hasOneTopic() bool { return len(s.selectors) == 1 && !s.selectors[0].Pattern() }

// names reports whether one of the selectors is the topic itself, not a pattern.
func (s *Subscription) names(topic string) bool {
	return s.namesAny(func(name string) bool { return name == topic })
}

// namesAny reports whether wanted returns true for a topic that is one of the selectors.
func (s *Subscription) namesAny(wanted func(topic string) bool) bool {
	return slices.ContainsFunc(s.selectors, func(sel protocol.Selector) bool { return !sel.Pattern() && wanted(sel.String()) })
}

// listNodeOf returns the reader's list node for one of its selectors.
func (s *Subscription) listNodeOf(i int) *listNode {
	if i == 0 {
		return &s.listNode
	}
	return &s.state.listNodes[i-1] // a reader of several topics is never parked
}

// AvoidDisk sets whether Pull, Poll and Settle stop at events or indexes that are only on disk, with a batch that is not up to date. Events
// can leave memory right after [Subscription.Cached], so a caller that must not block needs both. It belongs to the
// goroutine that pulls.
func (s *Subscription) AvoidDisk(avoid bool) { s.avoidDisk = avoid }
