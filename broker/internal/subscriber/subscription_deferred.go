package subscriber

import (
	"context"
	"errors"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/leap"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A cursor can follow a split or a recovery that this node does not know. Either the node lags, or the cluster now runs
// on an older disk. The subscription waits until the leaders have settled that, since an error would close an
// EventSource permanently. If they do not know it either, the cursor counts as one from another cluster.

// unknownRecoveryError lists the partitions in which a cursor is a leap ahead of this node.
type unknownRecoveryError struct{ partitions []uint16 }

func (*unknownRecoveryError) Error() string { return "the cursor follows an unknown recovery" }

// checkRecoveries returns an [unknownRecoveryError] if neither the cluster id nor the known end of a partition accounts
// for a cursor's position in it. The id alone proves nothing, because a wrong clock changes the size of a leap.
func (h *Hub) checkRecoveries(current *catalog.Catalog, text *wire.Cursor) error {
	var ahead []uint16
	for _, c := range text.Partitions {
		position := max(c.Position, c.Began)
		if position <= leap.Min {
			continue
		}
		_, recoveries := wire.Recoveries(current.ClusterID)
		counted := uint64(recoveries) * leap.At(h.node.Now().UnixNano())
		if position-leap.Min > max(counted, h.knownEnd(c.Partition)) {
			ahead = append(ahead, c.Partition)
		}
	}
	if len(ahead) == 0 {
		return nil
	}
	return &unknownRecoveryError{slices.Compact(ahead)}
}

// knownEnd returns the highest position of a partition that this node has or has heard of.
func (h *Hub) knownEnd(partition uint16) uint64 {
	end := h.node.Leaders.Acked.Get(partition)
	if p := h.node.Local(partition); p != nil {
		end = max(end, p.End())
	}
	return end
}

// startDelay says what a subscription has to learn before it can use its cursor text.
type startDelay uint8

const (
	notDeferred startDelay = iota
	forCatalog
	forPositions
)

// delayOf classifies an error of addCursors.
func delayOf(err error) startDelay {
	if _, ok := errors.AsType[*unknownRecoveryError](err); ok {
		return forPositions
	}
	if err != nil && protocol.CodeOf(err) == protocol.NoLeader {
		return forCatalog
	}
	return notDeferred
}

// isDeferred reports whether the subscription has no cursors yet, because its text is ahead of this node.
func (r *readState) isDeferred() bool {
	return r.preparation != nil && r.preparation.delay != notDeferred
}

// deferStart learns in the background what addCursors has lacked.
func (r *readState) deferStart(stale *catalog.Catalog, cause error) {
	s := r.Subscription
	wait := &preparation{done: make(chan struct{}), delay: delayOf(cause)}
	r.preparation = wait
	s.hub.node.Go(func() {
		defer s.Wake()
		defer close(wait.done)
		ctx, cancel := context.WithTimeout(s.hub.node.Running, settleTimeout)
		defer cancel()
		if unknown, ok := errors.AsType[*unknownRecoveryError](cause); ok {
			wait.certain = s.hub.confirmPositions(ctx, unknown.partitions)
		} else {
			wait.certain = s.hub.awaitNewerRouting(ctx, stale)
		}
	})
}

// confirmPositions asks the leaders for their positions until all have responded or ctx ends.
func (h *Hub) confirmPositions(ctx context.Context, partitions []uint16) (confirmed bool) {
	// Nobody is asked about a partition whose only replica is here, and knownEnd sees that one only once it serves.
	isOpening := func(id uint16) bool { return h.node.Leaders.HasAllAcked(id) && h.node.Local(id) == nil }
	for !h.node.Leaders.LearnPositions(ctx, partitions) || slices.ContainsFunc(partitions, isOpening) {
		if !replica.Pause(ctx, remoteRetry) {
			return false
		}
	}
	return true
}

// awaitNewerRouting waits until the catalog has more partitions than a stale one, or its leader has confirmed it.
func (h *Hub) awaitNewerRouting(ctx context.Context, stale *catalog.Catalog) (confirmed bool) {
	view := h.node.View
	for i := 1; len(view.Current().Partitions) <= len(stale.Partitions) && !confirmed && replica.Pause(ctx, routingPause); i++ {
		confirmed = i == int(settleTimeout/routingPause/2) && view.Confirm(ctx) == nil
	}
	return confirmed
}

func (r *readState) resumeDeferred(current *catalog.Catalog) {
	waited := r.preparation
	r.preparation = nil
	switch err := r.addCursors(current, wire.Start{Kind: wire.StartCursor, Cursor: r.startText}); {
	case err == nil:
	case delayOf(err) == notDeferred, waited.certain && waited.delay == delayOf(err):
		r.foreign = true
		r.addForeign(current)
	default:
		r.deferStart(current, err)
	}
	r.mergeCursors()
}
