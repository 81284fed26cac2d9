package broker

import (
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
)

// commitGate implements [Options.CommitInterval]. It holds the publishes of the partitions that this node leads until
// the wall clock shows a multiple of the interval, so that the entries of all leaders, on all nodes, share syncs.
//
// This node's events wait in their queue, where they form one batch. Other nodes' batches wait in the batcher.
type commitGate struct {
	broker    *Broker
	releasing sync.Mutex // held during a release; taken before the lock of a batcher, and that before a queue's

	mu        sync.Mutex // guards what follows; taken after those locks
	held      []uint16   // partitions
	timer     *time.Timer
	suspended int
}

// SuspendCommitInterval releases the publishes that wait for [Options.CommitInterval], and holds none until resume is
// called.
func (b *Broker) SuspendCommitInterval() (resume func()) {
	g := &b.commits
	count := func(n int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.suspended += n
	}
	count(1)
	g.release()
	return sync.OnceFunc(func() { count(-1) })
}

// holds reports whether so many events of a partition must wait. If so, the partition is released at the next tick.
func (g *commitGate) holds(partition uint16, events, bytes int) bool {
	interval := g.broker.options.CommitInterval
	if interval <= 0 || events == 0 || events >= command.MaxEvents || bytes >= maxBatchBytes {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.suspended > 0 {
		return false
	}
	if len(g.held) == 0 {
		g.timer = time.AfterFunc(interval-time.Duration(time.Now().UnixNano())%interval, g.release)
	}
	if !slices.Contains(g.held, partition) {
		g.held = append(g.held, partition)
	}
	return true
}

func (g *commitGate) release() {
	g.releasing.Lock()
	defer g.releasing.Unlock()
	g.mu.Lock()
	held := g.held
	if g.held = nil; len(held) > 0 {
		g.timer.Stop()
	}
	g.mu.Unlock()
	for _, partition := range held {
		q := g.broker.queueOf(partition)
		if here := g.broker.opened(partition); here != nil {
			here.release(q)
		} else {
			q.release()
		}
	}
}

// isHeld reports whether a queue of so many events waits for the next tick. q.mu is held.
func (q *queue) isHeld(events, bytes int) bool {
	b := q.broker
	return b.options.CommitInterval > 0 && !q.released && b.batcherOf(q.partition) != nil && b.commits.holds(q.partition, events, bytes)
}

// release lets the queue send one batch, and reports whether it does so now.
func (q *queue) release() (sending bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.released = len(q.waiting) > 0
	if q.senders == maxSenders || !slices.ContainsFunc(q.waiting, q.mayGo) || !q.broker.spawn(q.run) {
		return false
	}
	q.senders++
	return true
}

// isHeld reports whether the submissions wait for the next tick. b.mu is held.
func (b *batcher) isHeld() bool {
	return !b.released && b.broker.commits.holds(b.partition.ID(), b.events, b.bytes)
}

// release lets the batcher propose one entry, together with the batch of this node's queue. If there is such a batch,
// its arrival starts the entry, or else the next tick does.
func (b *batcher) release(q *queue) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.expecting = q.release() && !b.expecting && b.isHeld(); !b.expecting {
		b.released = len(b.waiting) > 0
		b.start()
	}
}
