package subscriber

import (
	"container/list"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// liveQueue holds the ephemeral events that one subscription has not pulled yet. [liveQueues.mu] guards it.
type liveQueue struct {
	pending atomic.Bool // records is not empty; read without the lock
	records []*segment.Record
	bytes   int           // of records
	waiting *list.Element // in liveQueues.waiting while records is not empty
	pulls   int           // consecutive pulls that left events behind
}

// any reports whether events are waiting. q may be nil.
func (q *liveQueue) any() bool { return q != nil && q.pending.Load() }

// liveQueues bounds the memory of all live queues of a node. Queues share records, so a record counts once however many
// subscribers wait for it. Over the budget, the queue that has gone longest without a pull loses its oldest events:
// stalled subscribers cannot crowd out the others.
//
// One lock covers the delivery of an event to all queues. So subscriptions see the same order, and one can take over
// from another without losing or repeating an event. All methods require the lock.
type liveQueues struct {
	dropped atomic.Uint64

	mu      sync.Mutex              // guards what follows and every liveQueue; taken before the registry's locks
	holders map[*segment.Record]int // how many queues hold each record
	bytes   int
	waiting list.List // of *liveQueue, the least recently pulled first
}

func liveSize(r *segment.Record) int {
	n := liveRecordBytes + len(r.Topic) + len(r.ID) + len(r.Type) + len(r.ContentType) + len(r.Sender) + len(r.Data)
	for _, h := range r.Headers {
		n += liveHeaderBytes + len(h.Name) + len(h.Value)
	}
	return n
}

// push queues an event for a subscription.
func (l *liveQueues) push(s *Subscription, r *segment.Record) {
	q := s.live.Load()
	if q == nil {
		q = new(liveQueue)
		s.live.Store(q)
	}
	if n := len(q.records); n == 0 {
		q.waiting = l.waiting.PushBack(q)
		q.pending.Store(true)
	} else if q.records[n-1] == r {
		return // several of its selectors match
	}
	if l.holders == nil {
		l.holders = map[*segment.Record]int{}
	}
	size := liveSize(r)
	if l.holders[r]++; l.holders[r] == 1 {
		l.bytes += size
	}
	q.records, q.bytes, l.bytes = append(q.records, r), q.bytes+size, l.bytes+liveSlotBytes
	for q.bytes > maxLiveBytes {
		l.pop(q)
		l.dropped.Add(1)
	}
	for l.bytes > maxNodeLiveBytes {
		l.pop(l.waiting.Front().Value.(*liveQueue))
		l.dropped.Add(1)
	}
}

// pop removes the oldest event of a queue that is not empty.
func (l *liveQueues) pop(q *liveQueue) *segment.Record {
	r := q.records[0]
	size := liveSize(r)
	q.records[0] = nil
	q.records, q.bytes, l.bytes = q.records[1:], q.bytes-size, l.bytes-liveSlotBytes
	if l.holders[r]--; l.holders[r] == 0 {
		delete(l.holders, r)
		l.bytes -= size
	}
	if len(q.records) == 0 {
		l.waiting.Remove(q.waiting)
		q.records, q.waiting, q.pulls = nil, nil, 0
		q.pending.Store(false)
	}
	return r
}

// take appends up to a page of a queue's events.
func (l *liveQueues) take(items []Item, q *liveQueue) []Item {
	for n, bytes := 0, 0; q.any() && n < protocol.MaxPageEvents && bytes < replica.MaxReadBytes; n++ {
		r := l.pop(q)
		items, bytes = append(items, Item{Event: r}), bytes+liveSize(r)
	}
	if q.any() {
		l.waiting.MoveToBack(q.waiting)
		q.pulls++
	}
	return items
}

// clear empties a queue, which may be nil.
func (l *liveQueues) clear(q *liveQueue) {
	for q.any() {
		l.pop(q)
	}
}
