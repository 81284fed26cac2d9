package subscriber

import (
	"errors"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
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
		defer s.Wake()
		defer close(wait.done)
		if isAhead {
			wait.verdict = s.hub.judgePositions(ahead.positions)
		} else {
			wait.verdict = s.hub.judgeRouting(len(stale.Partitions))
		}
	})
	if !started { // the node is stopping, which the next pull reports
		close(wait.done)
	}
	return true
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
