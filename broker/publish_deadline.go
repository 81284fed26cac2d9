package broker

import (
	"slices"
	"time"

	"github.com/pushd/pushd/broker/internal/lanes"
	"github.com/pushd/pushd/protocol"
)

// A batch is tried until the deadline of its newest event, and others queue behind it. So each request also has a timer,
// which answers what is left of it at its own deadline.

// expiryDelay lets an attempt that ends at the deadline answer first, since it knows more about the cause.
const expiryDelay = 2 * retryPause

// standing is what has become of a queued publish so far. Nil means that it was never sent.
type standing struct {
	refusal error // of the last attempt, which had no effect
}

// The standings without a refusal.
var (
	underWay  = new(standing) // an attempt may have stored it
	concluded = new(standing)
)

// expireAt starts the timer of a request, before its publishes are queued.
func (r *request) expireAt(deadline time.Time, byPartition [][]*pending) {
	for _, list := range byPartition {
		r.unanswered.Add(int32(len(list)))
	}
	if r.unanswered.Load() > 0 {
		r.expiry = time.AfterFunc(time.Until(deadline)+expiryDelay, func() { r.expire(byPartition) })
	}
}

// expire answers the publishes that have no result yet. It begins with the last, so that none is sent after an earlier one
// was given up.
func (r *request) expire(byPartition [][]*pending) {
	var results []Result
	for partition, list := range byPartition {
		for _, p := range slices.Backward(list) {
			if s := p.standing.Swap(concluded); s != concluded {
				results = append(results, Result{Index: p.index, Err: s.errorAtDeadline(uint16(partition))})
			}
		}
	}
	if slices.Reverse(results); len(results) > 0 {
		r.answer(results)
	}
}

func (s *standing) errorAtDeadline(partition uint16) error {
	switch s {
	case nil:
		return protocol.NoLeader.Errorf("partition %d did not get to the event before its deadline, so nothing was stored; retry", partition)
	case underWay:
		return protocol.OutcomeUnknown.Errorf("the leader of partition %d did not respond in time: the event may or may not be stored; a retry is safe if it has a Pushd-Event-Id", partition)
	}
	return s.refusal
}

// claimAnswer reports whether the caller is the one to answer a queued publish.
func (p *pending) claimAnswer() bool {
	if p.standing.Swap(concluded) == concluded {
		return false
	}
	if r := p.request; r.unanswered.Add(-1) == 0 {
		r.expiry.Stop()
	}
	return true
}

// advance changes the standing of a publish, unless it has been answered.
func (p *pending) advance(to *standing) bool {
	from := p.standing.Load()
	return from != concluded && p.standing.CompareAndSwap(from, to)
}

// beginAttempt returns a batch without the publishes that are past their deadline: their publishers may have been told that
// nothing was stored. lane is the batch's, or nil.
func beginAttempt(batch []*pending, lane *lanes.Batch) []*pending {
	now, live := time.Now(), batch
	for i, p := range batch {
		switch sends, whole := !now.After(p.deadline) && p.advance(underWay), len(live) == len(batch); {
		case !sends && whole:
			live = slices.Clone(batch[:i]) // the queue still needs the whole batch
		case sends && !whole:
			live = append(live, p)
		}
	}
	if lane != nil && len(live) > 0 {
		lane.Events, live[0].Batch = len(live), lane
	}
	return live
}

// noteRefusal follows an attempt without effect, if all earlier ones had none either.
func noteRefusal(batch []*pending, refusal error) {
	s := &standing{refusal}
	for _, p := range batch {
		p.advance(s)
	}
}
