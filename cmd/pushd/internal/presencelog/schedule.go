package presencelog

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// checkSpacing per active record limits the rate of periodic checks.
const checkSpacing = 500 * time.Microsecond

// schedule updates a record after each change of its members, and periodically, because the
// node must notice that it no longer leads. It has no goroutine of its own.
type schedule struct {
	record  *record
	pending atomic.Int64 // requests for an update; the first one queues the schedule

	// These belong to the worker that has taken it from the queue.
	timer     *time.Timer
	unwatch   func()
	loaded    bool
	idleLooks int
}

func (s *schedule) request() {
	if s.pending.Add(1) == 1 {
		s.enqueue()
	}
}

// enqueue starts a worker if needed. Their number is limited, because a new leader begins
// all records at once, and unlimited updates would make each other time out.
func (s *schedule) enqueue() {
	r := s.record.of
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queue = append(r.queue, s); r.workers < recordWorkers && !r.closed {
		r.workers++
		r.wg.Go(func() {
			for next := r.dequeue(); next != nil; next = r.dequeue() {
				next.work(r.running)
			}
		})
	}
}

// dequeue returns nil if the worker must exit.
func (r *Recorder) dequeue() (s *schedule) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 || r.running.Err() != nil {
		r.queue = nil
		r.workers--
		return nil
	}
	s, r.queue = r.queue[0], r.queue[1:]
	return s
}

// work ends the recording if another node leads, the topic is no longer selected, or it has
// been empty for a while. pending then stays positive, so later requests do nothing.
func (s *schedule) work(ctx context.Context) {
	r, served := s.record, s.pending.Load()
	if s.timer == nil {
		s.unwatch = r.of.Presence.Watch(ctx, r.topic, func(*wire.PresenceChange) { s.request() })
		s.timer = time.AfterFunc(recordCheck, s.request)
	}
	mine := r.mine()
	if mine {
		if err := s.update(ctx); err != nil {
			r.of.Log.Debug("presence was not recorded", "topic", r.topic, "err", err)
			time.AfterFunc(pauseAfter(err), s.enqueue)
			return
		}
	}
	if !mine || s.idleLooks >= recordIdle {
		s.timer.Stop()
		s.unwatch()
		r.of.end(r.topic, mine)
	} else if !s.pending.CompareAndSwap(served, 0) {
		s.enqueue()
	}
}

// pauseAfter returns the time until the next attempt. A lack of memory lasts, and can concern very many rooms.
func pauseAfter(err error) time.Duration {
	if protocol.CodeOf(err) == protocol.MemoryFull {
		return recordCheck
	}
	return retryPause
}

func (s *schedule) update(ctx context.Context) error {
	r := s.record
	if err := r.step(ctx, &s.loaded); err != nil {
		s.loaded, s.idleLooks = false, 0 // another node may have stored something
		return err
	}
	if s.idleLooks++; r.occupied || len(r.members) > 0 || !r.sure {
		s.idleLooks = 0
	}
	if r.sure {
		s.timer.Reset(s.checkInterval())
	} else {
		s.timer.Reset(recordPeriod)
	}
	return nil
}

// checkInterval grows with the number of records, which bounds the CPU of an idle node.
// Empty topics keep the shortest interval, because their checks release them.
func (s *schedule) checkInterval() time.Duration {
	if s.idleLooks > 0 {
		return recordCheck
	}
	r := s.record.of
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(recordCheck, time.Duration(len(r.active))*checkSpacing)
}
