package subscriber

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

// confirmation tells a reader that its node has everything that was acknowledged before some moment of the reader's
// life. That is enough for its final news, which would otherwise wait for a pause in all other publishing: under load
// a follower always lags.
type confirmation struct {
	cancel context.CancelFunc // nil if it was done from the start
	done   atomic.Bool
	splits uint8 // of the reader when it was asked for: it says nothing about later partitions
}

// isDone reports whether the node has caught up. c may be nil.
func (c *confirmation) isDone() bool { return c != nil && c.done.Load() }

// stop ends the wait for the node. c may be nil.
func (c *confirmation) stop() {
	if c != nil && c.cancel != nil {
		c.cancel()
	}
}

// hasFinalNews reports whether the reader has something to tell once it is up to date, although no event may come:
// that its topics have ended or are deleted, or a doubt.
func (r *readState) hasFinalNews() bool {
	return allEnded(r.cursors) || r.allDeleted() || slices.ContainsFunc(r.removed, isDoubt)
}

// takeConfirmation reports whether the reader has a confirmation, which serves one pull.
func (r *readState) takeConfirmation() bool {
	c := r.confirmation
	if !c.isDone() {
		return false
	}
	r.confirmation = nil
	return c.splits == r.splits
}

// confirm records that the node has just caught up.
func (r *readState) confirm(splits uint8) {
	r.confirmation.stop()
	r.confirmation = &confirmation{splits: splits}
	r.confirmation.done.Store(true)
}

// requestConfirmation has the reader woken once its node has caught up.
func (r *readState) requestConfirmation() {
	if r.confirmation != nil {
		return
	}
	s, partitions, since := r.Subscription, r.partitions(), time.Now()
	ctx, cancel := context.WithCancel(s.hub.node.Running)
	c := &confirmation{cancel: cancel, splits: r.splits}
	r.confirmation = c
	s.hub.node.Go(func() {
		defer cancel()
		if !sleep.For(ctx, confirmPause) {
			return
		}
		if s.hub.AwaitAcked(ctx, partitions) || s.hub.AwaitCurrent(ctx, partitions, since.Add(1)) { // an answer of the same instant may be older
			c.done.Store(true)
			s.Wake()
		}
	})
}

// allEnded reports whether the last read of each cursor has passed the end of its topics.
func allEnded(cursors []*partitionCursor) bool {
	return !slices.ContainsFunc(cursors, func(c *partitionCursor) bool { return !c.ended })
}

// Done reports whether every topic that the reader names is deleted, so that the client need not come back. A reader
// with a pattern is never done.
func (s *Subscription) Done() bool {
	r := s.lock()
	defer s.unlock()
	return r.allDeleted()
}

func (r *readState) allDeleted() bool {
	if r.options.has(wantsDeletions) || len(r.patterns) > 0 || len(r.cursors) == 0 {
		return false
	}
	return !slices.ContainsFunc(r.cursors, func(c *partitionCursor) bool {
		if p := r.hub.node.Local(c.partition); p != nil {
			return !p.AreDeleted(c.selectors)
		}
		return !c.deleted
	})
}
