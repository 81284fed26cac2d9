package subscriber

import (
	"errors"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// isDeferred reports whether the subscription has no cursors yet, because its text is ahead of this node.
func (r *readState) isDeferred() bool { return r.preparation != nil && r.preparation.deferred }

// deferStart gets a verdict in the background if an error of addCursors calls for one, and reports whether it does.
// Returning the error instead would close an EventSource permanently.
func (r *readState) deferStart(stale *catalog.Catalog, cause error) bool {
	ahead, isAhead := errors.AsType[*aheadError](cause)
	if !isAhead && protocol.CodeOf(cause) != protocol.NoLeader {
		return false
	}
	s, wait := r.Subscription, &preparation{done: make(chan struct{}), deferred: true}
	r.preparation = wait
	started := s.hub.node.Go(func() {
		if isAhead {
			wait.verdict = s.hub.judgePositions(ahead.positions, settleTimeout)
		} else {
			wait.verdict = s.hub.judgeRouting(len(stale.Partitions))
		}
		close(wait.done)
		s.Wake()
		if wait.verdict == cursorPlausible {
			s.recheck(ahead.positions)
		}
	})
	if !started { // the node is stopping, which the next pull reports
		close(wait.done)
	}
	return true
}

// recheck asks the leaders about a plausible cursor until they respond. If it is lost, the subscription would wait beyond
// the end of the log, so it fails with a temporary error. The client gets its gap when it resumes.
func (s *Subscription) recheck(ahead []wire.PartitionCursor) {
	running, judged := s.hub.node.Running, undecided
	for judged == undecided && sleep.For(running, recheckPause) && !s.isClosed() {
		judged = s.hub.askLeaders(running, ahead)
	}
	if judged == cursorLost {
		s.fail(protocol.NoLeader.Errorf("the cursor was accepted without a leader, and is ahead of the log; resume from it to get the gap"))
	}
}

func (s *Subscription) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// fail makes the next pull return an error. Any goroutine may call it.
func (s *Subscription) fail(err error) {
	defer s.Wake()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		s.unpark()
	}
	s.state.failed = err
}

// resumeDeferred acts on the verdict. A lost cursor counts as one from another cluster.
func (r *readState) resumeDeferred(current *catalog.Catalog) {
	judged := r.preparation.verdict
	r.preparation, r.foreign = nil, judged == cursorLost
	if !r.foreign {
		err := r.addCursors(current, wire.Start{Kind: wire.StartCursor, Cursor: r.startText}, judged)
		r.foreign = err != nil && !r.deferStart(current, err)
	}
	if r.foreign {
		r.addForeign(current)
	}
	r.mergeCursors()
}
