package feed

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// Reader is a subscription that follows a feed.
type Reader interface {
	Selectors() []protocol.Selector
	Wake()
}

// Query asks for the events of a partition that a reader has not read.
type Query struct {
	Reader    Reader
	Selectors []protocol.Selector // the reader's selectors that the query is for
	Topics    Topics              // the topics that they cover
	After     uint64              // the reader has read everything up to here
	Deleted   bool                // all topics of the query were deleted when the reader last read
	Ended     bool                // all of them had ended then
	Limited   bool                // the reader's start leaves out some events, and only a replica can tell which
	Modulus   uint16              // of the partition, by the reader's routing table
}

// Topics is a set of topics.
type Topics interface{ Covers(topic string) bool }

// Result answers a [Query].
type Result struct {
	Records []*segment.Record
	UpTo    uint64 // the reader has read everything up to here after these records
	End     bool   // nothing more is there now
	Deleted bool   // all topics of the query are deleted
	Ended   bool   // all of them ended at or before UpTo
}

// State is the answer to a reader that wants to wait.
type State int

const (
	Waiting State = iota // nothing is there; the reader will be woken when something is
	Ready                // something is there
	Behind               // the reader has to read at another node first
	ended                // the feed has ended in the meantime
)

// Feed is a copy of the newest events that this node's readers follow in one partition.
type Feed struct {
	set       *Set
	partition uint16
	routing   catalog.Routing // at the start of the feed; zero without Options.Routing
	restarted chan struct{}   // closed by [Set.Restart]
	changed   chan struct{}   // capacity 1: the stream has to tell its source of changed interests
	renewed   time.Time       // when a stream last ended with errSkipped; only the current stream uses it

	mu        sync.RWMutex // guards what follows
	tail      tail
	interests interests
	readers   map[Reader]bool // true: the reader is served by a catch-all interest
	upTo      uint64          // position that the source has reached
	heard     time.Time       // when the source reported it; zero: never
	ended     bool
}

func newFeed(s *Set, partition uint16) *Feed {
	f := &Feed{restarted: make(chan struct{}), set: s, partition: partition, changed: make(chan struct{}, 1), readers: map[Reader]bool{}}
	if s.Routing != nil {
		f.routing = s.Routing()
	}
	return f
}

// Read answers a query from the copied events: with at most limit events, and none after upTo unless that is 0. ok is
// false if the reader has to read at another node.
func (f *Feed) Read(q *Query, limit int, upTo uint64) (r Result, ok bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	// Only a feed that is current may say that nothing more is there. If it is not, polls ask other nodes again and
	// again, and all other readers wait here.
	current := upTo != 0 || f.isCurrent()
	if f.awaitsAnswer(q) {
		return Result{UpTo: q.After, End: upTo == 0 && current, Deleted: q.Deleted, Ended: q.Ended}, true
	}
	if !f.serves(q) {
		return r, false
	}
	end := f.upTo
	if upTo != 0 {
		end = min(end, upTo)
	}
	r.UpTo, r.End = max(end, q.After), end >= upTo
	bytes := 0
	for _, e := range f.unread(q, limit+1) {
		if e.Position > r.UpTo {
			break
		}
		if len(r.Records) >= limit || bytes >= maxReadBytes {
			r.UpTo, r.End = e.Position-1, false
			break
		}
		r.Records, bytes = append(r.Records, e), bytes+len(e.Data)
	}
	r.End = r.End && current
	r.Deleted = f.allDeleted(q)
	r.Ended, ok = f.allEnded(q, &r)
	return r, ok
}

// Latest returns where a new reader of one topic begins if it wants only new events, and the offset of the last event
// before that. ok is false if only another node can tell. acked is the newest position that this node has acknowledged
// to a publisher: the reader must not begin before it.
func (f *Feed) Latest(topic string, acked uint64) (position, offset uint64, deleted, ok bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	i := f.interests.All[topic]
	if i == nil || !i.known || !i.counted || i.since > f.upTo || f.upTo < acked || !f.isCurrent() {
		return 0, 0, false, false
	}
	return f.upTo, i.last, i.deleted, true
}

// Position returns the last position that the feed's source has reported.
func (f *Feed) Position() uint64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.upTo
}

// Reaches reports whether the feed can answer a query, is current, and has come to a position.
func (f *Feed) Reaches(q *Query, position uint64) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	_, knowsEnd := f.allEnded(q, &Result{}) // without that, Read refers the reader to a replica
	return f.upTo >= position && f.isCurrent() && f.serves(q) && knowsEnd
}

// Since returns the position from which on the feed has everything for a query, as far as that is known.
func (f *Feed) Since(q *Query) (position uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, s := range q.Selectors {
		if i := f.interestFor(q.Reader, s.String()); i != nil && i.known {
			position = max(position, i.since)
		}
	}
	return position
}

// isCurrent reports whether the source has reported its position lately. Then the feed lacks nothing. f.mu is held.
func (f *Feed) isCurrent() bool { return time.Since(f.heard) <= CurrentFor }

// interestFor returns the interest that covers one of a reader's selectors, nil if there is none. f.mu is held.
func (f *Feed) interestFor(r Reader, selector string) *interest {
	if f.readers[r] {
		selector = catchAll(selector)
	}
	return f.interests.All[selector]
}

// serves reports whether the feed has everything for a query. f.mu is held.
func (f *Feed) serves(q *Query) bool {
	if q.Limited {
		return false
	}
	for _, s := range q.Selectors {
		if i := f.interestFor(q.Reader, s.String()); i == nil || !i.known || i.since > q.After {
			return false
		}
	}
	return true
}

// awaitsAnswer reports whether the reader waits for the source's first answer about one of the selectors. Such a reader
// had read everything when it began to wait. f.mu is held.
func (f *Feed) awaitsAnswer(q *Query) bool {
	return slices.ContainsFunc(q.Selectors, func(s protocol.Selector) bool {
		i := f.interestFor(q.Reader, s.String())
		if i == nil {
			return false
		}
		_, waits := i.waiting[q.Reader]
		return waits
	})
}

// unread lists the records that a reader has not read: all, or at least the first limit of them. f.mu is held.
func (f *Feed) unread(q *Query, limit int) (list []*segment.Record) {
	if slices.ContainsFunc(q.Selectors, protocol.Selector.Pattern) && f.readers[q.Reader] { // it has no interests of its own
		return f.tail.appendMatching(nil, q.After, limit, q.Topics)
	}
	for _, s := range q.Selectors {
		if !s.Pattern() {
			list = f.tail.appendTopic(list, s.String(), q.After)
			continue
		}
		records := recordsAfter(f.interests.All[s.String()].records, q.After)
		list = append(list, records[:min(limit, len(records))]...)
	}
	if len(q.Selectors) > 1 {
		slices.SortFunc(list, func(a, b *segment.Record) int { return cmp.Compare(a.Position, b.Position) })
	}
	return slices.Compact(list) // selectors can overlap
}

func recordsAfter(records []*segment.Record, position uint64) []*segment.Record {
	return records[sort.Search(len(records), func(i int) bool { return records[i].Position > position }):]
}

// allDeleted reports whether all topics of a query are deleted. The last event of a topic tells, if the topic has no
// interest of its own. Without such an event, nothing has changed since the reader last read. f.mu is held.
func (f *Feed) allDeleted(q *Query) bool {
	return !slices.ContainsFunc(q.Selectors, func(s protocol.Selector) bool {
		if i := f.interests.All[s.String()]; i != nil {
			return !i.deleted
		}
		if last := f.tail.last(s.String()); last != nil {
			return !last.IsDeletion()
		}
		return !q.Deleted
	})
}

// wait registers a reader that has read everything.
func (f *Feed) wait(q *Query) State {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended {
		return ended
	}
	if q.Modulus != f.Modulus() {
		return Ready // the reader or the feed is about to learn of a split
	}
	f.join(q.Reader)
	for _, s := range q.Selectors {
		if i := f.interestFor(q.Reader, s.String()); !i.known {
			if i.waiting == nil {
				i.waiting = map[Reader]struct{}{}
			}
			i.waiting[q.Reader] = struct{}{}
			return Waiting
		}
	}
	switch {
	case !f.serves(q):
		return Behind
	case len(f.unread(q, 1)) > 0:
		return Ready
	}
	return Waiting
}

// join adds a reader's interests, until it leaves. f.mu is held.
func (f *Feed) join(r Reader) {
	if _, ok := f.readers[r]; ok {
		return
	}
	full := f.interests.full(f.set.MaxSelectors)
	f.readers[r] = full
	for selector := range f.interestsOf(r, full) {
		f.interests.add(selector)
	}
	f.signalChange()
}

// leave removes a reader with its interests.
func (f *Feed) leave(r Reader) {
	f.mu.Lock()
	defer f.mu.Unlock()
	full, ok := f.readers[r]
	if !ok {
		return
	}
	delete(f.readers, r)
	for selector := range f.interestsOf(r, full) {
		f.interests.leave(selector, r)
	}
}

// interestsOf visits the topics and patterns that a reader follows in this partition, or the catch-alls that stand for
// them.
func (f *Feed) interestsOf(r Reader, full bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, s := range r.Selectors() {
			if !f.touches(s) {
				continue
			}
			selector := s.String()
			if full {
				selector = catchAll(selector)
			}
			if !yield(selector) {
				return
			}
		}
	}
}

// signalChange has the stream tell its source of changed interests, if there are any. f.mu is held.
func (f *Feed) signalChange() {
	if len(f.interests.added)+len(f.interests.removed) == 0 {
		return
	}
	select {
	case f.changed <- struct{}{}:
	default: // one signal is enough
	}
}

// wakeups are the readers that a frame concerns. They are woken when no lock is held.
type wakeups struct {
	topics  []string
	readers []Reader
	all     bool // all readers of the partition
}

// receive takes over what a frame contains. ok is false if the frame does not fit the request.
func (f *Feed) receive(frame *Frame, now time.Time) (w wakeups, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.all = frame.From != f.upTo; w.all { // the source left something out, or this is its first frame
		f.interests.skipTo(frame.From)
		f.upTo = frame.From
	}
	for _, answer := range frame.Answers {
		waiting, ok := f.interests.answer(answer, w.all)
		if !ok {
			return w, false
		}
		w.readers = slices.AppendSeq(w.readers, maps.Keys(waiting))
	}
	for i, r := range frame.Records {
		if r.Position <= f.upTo || r.Position > frame.UpTo {
			return w, false
		}
		f.upTo = r.Position
		f.push(r, int64(frame.sizes[i]), now)
		if n := len(w.topics); n == 0 || w.topics[n-1] != r.Topic {
			w.topics = append(w.topics, r.Topic)
		}
	}
	f.upTo, f.heard = max(f.upTo, frame.UpTo), now
	f.evict(now)
	return w, true
}

// wake wakes readers. No lock is held.
func (f *Feed) wake(w *wakeups) {
	if len(w.topics) > 0 {
		f.set.Node.WakeTopics(w.topics)
	}
	for _, r := range w.readers {
		r.Wake()
	}
	if w.all {
		f.set.Node.WakePartition(f.partition)
	}
}

// push adds a record. If it is a deletion, the topic's older events are no longer given to readers. f.mu is held.
func (f *Feed) push(r *segment.Record, size int64, now time.Time) {
	if before := f.tail.last(r.Topic); before != nil && r.IsDeletion() {
		f.forget(before)
	}
	f.tail.push(r, size, f.set.budget.Add(size), now)
	for i := range f.interests.patterns.Matching(r.Topic) {
		i.records = append(i.records, r)
	}
	if i := f.interests.All[r.Topic]; i != nil {
		i.counted, i.last, i.deleted, i.ended = true, r.Offset, r.IsDeletion(), r.End
	}
}

// forget notes that a record is dropped. Readers that lack it have to read at another node. f.mu is held.
func (f *Feed) forget(r *segment.Record) {
	for i := range f.interests.Matching(r.Topic) {
		i.since = max(i.since, r.Position)
		for len(i.records) > 0 && i.records[0].Position <= r.Position {
			i.records[0], i.records = nil, i.records[1:]
		}
		if len(i.records) == 0 {
			i.records = nil
		}
	}
}

// evict drops events that are too old or too many. None may outlast [Keep] between two ticks, since a feed learns of no
// erasure. f.mu is held.
func (f *Feed) evict(now time.Time) {
	allowed := f.set.budget.Allowance(f.set.Bytes)
	for before := now.Add(2*Tick - Keep); ; f.tail.evict() {
		r := f.tail.oldest(allowed, before)
		if r == nil {
			return
		}
		f.forget(r)
	}
}

// disconnect notes that there is no source. Readers then ask other nodes themselves.
func (f *Feed) disconnect() {
	f.mu.Lock()
	for _, i := range f.interests.All {
		i.known, i.waiting = false, nil
	}
	f.mu.Unlock()
	f.wake(&wakeups{all: true})
}

// run keeps the feed up to date until it is no longer needed or the node stops.
func (f *Feed) run(ctx context.Context) {
	f.set.budget.Join()
	defer f.set.budget.Leave()
	ctx, cancel := context.WithCancel(ctx)
	var streams sync.WaitGroup
	defer streams.Wait()
	defer cancel()
	streams.Go(func() { f.keepStream(ctx) })
	tick := time.NewTicker(Tick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.restarted:
			f.wake(&wakeups{all: true})
			return
		case <-tick.C:
		}
		f.sweep(time.Now())
		if f.set.removeUnused(f, f.set.Node.Holds(f.partition)) {
			cancel()
			f.wake(&wakeups{all: true})
			return
		}
	}
}

// sweep drops old events, and interests without readers.
func (f *Feed) sweep(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.evict(now)
	f.interests.sweep()
	f.signalChange()
}
