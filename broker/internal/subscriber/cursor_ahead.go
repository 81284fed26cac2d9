package subscriber

import (
	"context"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/internal/leap"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// A cursor can follow a split or a recovery that this node does not know. Either the node lags, or the cluster has
// returned to a disk that lacks it. Only the leaders can tell which.

// verdict is the result of asking the leaders about such a cursor.
type verdict uint8

const (
	undecided verdict = iota
	cursorUsable
	cursorPlausible // not every leader has responded
	cursorLost
)

// aheadError lists the positions of a cursor that need a verdict.
type aheadError struct{ positions []wire.PartitionCursor }

func (*aheadError) Error() string { return "the cursor is ahead of this node" }

// checkPositions returns an [aheadError] if a cursor needs a verdict.
func (h *Hub) checkPositions(text *wire.Cursor) error {
	var ahead []wire.PartitionCursor
	for _, c := range text.Partitions {
		if h.isFarAhead(c) {
			ahead = append(ahead, c)
		}
	}
	if len(ahead) == 0 {
		return nil
	}
	return &aheadError{ahead}
}

// isFarAhead reports whether a position follows a recovery, and is well beyond the end that this node knows.
func (h *Hub) isFarAhead(c wire.PartitionCursor) bool {
	position := max(c.Position, c.Began)
	if position <= leap.Min {
		return false
	}
	end := h.node.Leaders.Acked.Get(c.Partition)
	if p := h.node.Local(c.Partition); p != nil {
		end = max(end, p.End())
	} else if f := h.node.Feeds.Get(c.Partition); f != nil {
		end = max(end, f.Position())
	}
	return position > end+ordinaryLag
}

// askLeaders compares positions with those of the leaders. The result is undecided unless enough of them respond.
func (h *Hub) askLeaders(ctx context.Context, ahead []wire.PartitionCursor) verdict {
	var partitions []uint16
	for _, c := range ahead {
		partitions = append(partitions, c.Partition)
	}
	// Nobody is asked about a partition whose only replica is here, and its end is known only once it serves.
	isOpening := func(id uint16) bool { return h.node.Leaders.HasAllAcked(id) && h.node.Local(id) == nil }
	confirmed := h.node.Leaders.LearnPositions(ctx, partitions) && !slices.ContainsFunc(partitions, isOpening)
	switch {
	case !slices.ContainsFunc(ahead, h.isFarAhead):
		return cursorUsable
	case confirmed:
		return cursorLost
	}
	return undecided
}

// judgePositions asks the leaders until a timeout. A subscriber may use a plausible cursor, so that a partition without
// a quorum does not keep it from the others. A consumer may not, since it stores it.
func (h *Hub) judgePositions(ahead []wire.PartitionCursor, timeout time.Duration) verdict {
	ctx, cancel := context.WithTimeout(h.node.Running, timeout)
	defer cancel()
	for again := true; again; again = sleep.For(ctx, remoteRetry) {
		if judged := h.askLeaders(ctx, ahead); judged != undecided {
			return judged
		}
	}
	if slices.ContainsFunc(ahead, h.isImplausible) {
		return undecided
	}
	return cursorPlausible
}

// isImplausible reports whether a position needs more recoveries than the cluster id counts. That refutes no cursor,
// because a wrong clock changes the size of a leap.
func (h *Hub) isImplausible(c wire.PartitionCursor) bool {
	_, recoveries := wire.Recoveries(h.node.Catalog().ClusterID)
	return max(c.Position, c.Began) > uint64(recoveries)*leap.At(h.node.Now().UnixNano())+leap.Min
}

// judgeRouting waits, for a second at most, until the catalog has more than the known partitions. A cursor that names
// another one is lost if the catalog's leader confirms that there is none.
func (h *Hub) judgeRouting(known int) verdict {
	ctx, cancel := context.WithTimeout(h.node.Running, settleTimeout)
	defer cancel()
	isUnchanged := func() bool { return len(h.node.View.Current().Partitions) <= known }
	for i := 1; isUnchanged() && sleep.For(ctx, routingPause); i++ {
		if i == int(settleTimeout/routingPause/2) && h.node.View.Confirm(ctx) == nil && isUnchanged() {
			return cursorLost
		}
	}
	return undecided
}
