package webhook

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/consumer"
)

// item is an event that a reader is not done with. If it is a stream, it also stands for all later events of its
// topic.
type item struct {
	position uint64
	topic    string // "" if another leader has replicated the event, and it is no stream
	stream   bool
	seen     uint64 // offset of the topic's event before this one; 0: unknown
	attempts int    // failed requests that count
	tries    int    // all requests
	first    int64  // milliseconds since 1970 of the first failure; 0: none
	next     int64  // when to try again
	suspect  bool   // a failure of it has not counted against the endpoint

	backlog  int    // estimate of the later events that a stream stands for
	failed   bool   // counted in the reader's share,
	failedIn string // under this topic

	backoff   bool    // a consumer's event waits for the backoff, and not for an explicit delay; not replicated
	wantedBy  *target // the settings under which a consumer's event is known to pass the filter
	expiries  int     // leases that have expired; not replicated
	since     int64   // when the latest lease began, or this leader took it over
	overdue   int64   // when that lease looks hung
	worker    string  // label of the latest lease; not replicated
	lastError string  // of a consumer's latest failed attempt; not replicated

	leased  bool           // a worker has it
	sending bool           // its request is in flight
	removed bool           // retention removed the event during the request
	dead    *broker.Record // the event, or the last of its stream, that was dead-lettered during the request or lease
}

// reader reads one partition for one webhook: the working form of a consumer. It knows how far it has read, and which
// of those events are open, which means not done with. It reads only the index, and looks at no clock. The dispatcher's mutex
// guards it.
type reader struct {
	endpoint *endpoint
	lead     *leadership
	id       string
	epoch    uint64
	ordered  bool
	until    uint64 // a replay's end; 0: none

	redelivery *redelivery // nil unless it reads dead letters; never changes

	scanned uint64 // everything up to here was read
	tail    bool   // the reader is at the end of the log: everything up to lead.position was read, too
	pulling bool
	ended   bool // the replay is over, or the catalog or the leader has changed

	suspended int // rewinds and filter passes that are under way

	open    map[uint64]*item // by position
	streams map[string]*item // by topic
	ready   []*item
	waiting []*item // to be tried again, each at its time

	early      broker.EarlyGaps // belongs to the goroutine that is pulling
	scan       *ageScan         // nil until the reader has had a backlog
	removed    []broker.Place   // undelivered events that retention removed, and that await their dead letter
	removedFor string           // the owner for whom they are counted

	share  share
	leases *leases // nil for a webhook

	inFlight int
	unsaved  int // events that are done with, which is not replicated yet
	dirty    bool
	deferred bool   // a change is not replicated, because the event of a gap comes first
	floor    uint64 // the replicated one
}

func newReader(e *endpoint, l *leadership, c consumer.Consumer, ordered bool, now time.Time) *reader {
	n := &reader{
		endpoint: e, lead: l, id: c.ID, epoch: c.Epoch, ordered: ordered, until: c.State.Until,
		scanned: c.State.Floor, floor: c.State.Floor, open: map[uint64]*item{}, streams: map[string]*item{},
	}
	if e.pull != nil {
		n.leases = &leases{gaps: c.State.Gaps}
	}
	for _, o := range c.State.Open {
		it := &item{position: o.Position, topic: o.Topic, stream: o.Topic != "", attempts: int(o.Attempts), tries: int(o.Tries), first: o.First}
		if n.add(it); it.stream {
			it.backlog, n.share.heldBack = unknownBacklog, !ordered
		}
		if n.leases != nil {
			n.restoreLease(it, o.Next, now)
		} else if it.attempts > 0 { // the last leader's clock may have been wrong: it must not delay the event for long
			it.next = min(o.Next, now.UnixMilli()+int64(delay(it.attempts)/time.Millisecond)*6/5)
			n.ready = n.ready[:len(n.ready)-1]
			n.waiting = append(n.waiting, it)
		}
	}
	if strings.HasSuffix(c.ID, redeliverySuffix) {
		n.lead.d.redelivered.Store(true)
		n.startRedelivering(c.State.Redelivery)
	}
	return n
}

func (n *reader) add(it *item) {
	n.open[it.position] = it
	n.touch(it)
	if it.stream {
		n.streams[it.topic] = it
	}
	n.ready = append(n.ready, it)
}

// readAhead returns how many events the reader keeps at hand, and how many it has. Retries do not count, so they leave
// room for other topics. After a rejection it takes all that it can store, in order to find those that the endpoint
// accepts.
func (n *reader) readAhead() (wanted, has int) {
	retries := max(n.share.failed, len(n.waiting))
	switch {
	case n.leases != nil:
		return pullReadAhead, max(len(n.ready)-(retries-len(n.waiting)), 0)
	case n.endpoint.breaker.rejecting:
		return consumer.MaxOpenEvents, 0
	}
	return max(minReadAhead, 2*n.endpoint.hook.Spec.Concurrency), len(n.open) - retries
}

// room returns how many more events the reader takes.
func (n *reader) room() int {
	wanted, has := n.readAhead()
	return min(consumer.MaxOpenEvents-len(n.open), wanted-has)
}

// offer takes the next event that matches. It returns false if there is no room.
func (n *reader) offer(position uint64, topic string) bool {
	if head := n.streams[topic]; head != nil {
		head.backlog++
		return true // the stream gets to it later
	}
	if n.scan.covers(broker.Place{Position: position, Topic: topic}) {
		n.markChanged()
		n.lead.changed(0, 0)
		return true // it is a dead letter
	}
	if n.room() <= 0 {
		return false
	}
	n.add(&item{position: position, topic: topic, stream: n.ordered || n.needsStream(topic)})
	return true
}

// serving reports whether the reader may hand over events.
func (n *reader) serving() bool { return !n.ended && n.suspended == 0 && n.lead.open() }

// sendable reports whether another request may begin.
func (n *reader) sendable() bool { return n.serving() && n.unsaved+n.inFlight < window }

// nextItem returns the next event to send, nil if there is none now. A probe takes the oldest one, even if it is not
// due.
func (n *reader) nextItem(now int64, probe bool) *item {
	if !n.sendable() {
		return nil
	}
	n.makeReady(now, probe)
	if len(n.ready) == 0 {
		return nil
	}
	return n.take(n.nextTurn())
}

// take begins the request of the ready event at an index.
func (n *reader) take(i int) *item {
	it := n.pop(i)
	it.tries++
	n.inFlight++
	return it
}

// makeReady moves the events that are due from waiting to ready; for a probe, at least the oldest.
func (n *reader) makeReady(now int64, probe bool) {
	if probe && len(n.ready) == 0 && len(n.waiting) > 0 {
		now = max(now, slices.MinFunc(n.waiting, func(a, b *item) int { return cmp.Compare(a.position, b.position) }).next)
	}
	kept := n.waiting[:0]
	for _, it := range n.waiting {
		if it.next <= now {
			n.ready = append(n.ready, it)
		} else {
			kept = append(kept, it)
		}
	}
	clear(n.waiting[len(kept):])
	n.waiting = kept
}

// due returns when the next waiting event is due, 0 if none waits.
func (n *reader) due() (at int64) {
	for _, it := range n.waiting {
		if at == 0 || it.next < at {
			at = it.next
		}
	}
	return at
}

// markChanged notes that the state has to be replicated.
func (n *reader) markChanged() {
	if !n.dirty {
		n.dirty = true
		n.lead.dirty = append(n.lead.dirty, n)
	}
}

// complete notes that the reader is done with an event. A stream goes on with the next event of its topic after a
// position, whose offset is had.
func (n *reader) complete(it *item, after, had uint64) {
	delete(n.open, it.position)
	if n.touch(it); it.leased {
		n.leases.held--
	}
	n.share.forget(it)
	n.unsaved++
	n.markChanged()
	if it.stream {
		next, had := n.follow(it.topic, after, had)
		n.advance(it, next, had)
	}
}

// retry has an event wait until it is due again.
func (n *reader) retry(it *item, next int64) {
	it.next = next
	n.noteFailed(it)
	n.waiting = append(n.waiting, it)
	n.markChanged()
}

// readUpTo returns how far the reader has read.
func (n *reader) readUpTo() uint64 {
	if n.tail {
		return max(n.scanned, n.lead.position)
	}
	return n.scanned
}

// done reports whether a replay has come to its end. A redelivery stays, to remember what it has covered.
func (n *reader) done() bool {
	return n.until != 0 && n.scanned >= n.until && len(n.open) == 0 && n.redelivery == nil && !n.leases.pending() && !n.hasUnrecordedGaps()
}

// state returns the reader's whole state.
func (n *reader) state() consumer.State { return n.stateOf(maps.Keys(n.open)) }

// stateOf returns a state that lists only some events.
func (n *reader) stateOf(positions iter.Seq[uint64]) consumer.State {
	s := consumer.State{Floor: n.readUpTo(), Until: n.until}
	if n.leases != nil {
		s.Gaps = slices.Concat(n.leases.told, n.leases.gaps)
	} else {
		s.Hold, s.Failing = n.endpoint.hold, n.endpoint.failing
	}
	if n.redelivery != nil {
		s.Redelivery = n.redelivery.progress
	}
	for _, position := range slices.Sorted(positions) {
		o := consumer.OpenEvent{Position: position, Finished: true}
		if it := n.open[position]; it != nil {
			o = consumer.OpenEvent{Position: position, Attempts: uint64(it.attempts), Tries: uint64(it.tries)}
			if it.attempts > 0 || n.leases != nil {
				o.First, o.Next = it.first, it.next
			}
			if it.stream {
				o.Topic = it.topic
			}
		}
		s.Open = append(s.Open, o)
	}
	return s
}
