package broker

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/leaders"
	"github.com/pushd/pushd/protocol"
)

// listPatience is how long a list waits for a leader. It covers an election.
const listPatience = 2 * time.Second

type allowStale struct{}

// AllowStale returns a context in which lists are served from this node's state, even if it is not current.
func AllowStale(ctx context.Context) context.Context {
	return context.WithValue(ctx, allowStale{}, true)
}

// RequireCurrent returns nil if a list may be served: this node is current, or ctx comes from [AllowStale]. what names
// the state in the error.
func RequireCurrent(ctx context.Context, current bool, what string) error {
	if current || ctx.Value(allowStale{}) != nil {
		return nil
	}
	return protocol.NoLeader.Errorf("this node cannot confirm with a quorum that its %s are current; retry, use another node, or add stale=1 (snapshot save: --stale) to accept this node's state", what)
}

// CaughtUp returns the partitions whose replicas on this node have everything that was acknowledged before the given
// times. It waits briefly for their leaders, but not for the replicas.
func (b *Broker) CaughtUp(ctx context.Context, since map[uint16]time.Time) (partitions []uint16) {
	var unconfirmed []uint16
	for id := range since {
		if !b.leaders.Current(id, since[id], math.MaxUint64) {
			unconfirmed = append(unconfirmed, id)
		}
	}
	b.leaders.LearnPositions(ctx, unconfirmed)
	for id := range since {
		if b.leaders.Current(id, since[id], b.Position(id)) {
			partitions = append(partitions, id)
		}
	}
	return partitions
}

// isCurrent reports whether reads on this node include everything that was acknowledged before a time. Reads from
// other nodes name the position that they require, so they only need to know it.
func (b *Broker) isCurrent(id uint16, since time.Time) bool {
	position := uint64(math.MaxUint64)
	if p := b.local(id); p != nil {
		position = p.end()
	}
	return b.leaders.Current(id, since, position)
}

// isRecent reports whether this node was current within [leaders.MaxLag], and keeps it so.
func (b *Broker) isRecent(id uint16) bool {
	if b.leaders.HasAllAcked(id) {
		return true
	}
	b.leaders.KeepCurrent(id)
	return b.isCurrent(id, time.Now().Add(-leaders.MaxLag))
}

// awaitAcked waits, a second at most, until this node has what was acknowledged before the call. current is false if a
// leader did not answer, or a replica here did not catch up.
func (b *Broker) awaitAcked(ctx context.Context, partitions []uint16) (current bool) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	current = b.leaders.LearnPositions(ctx, partitions)
	for _, id := range partitions {
		if p := b.local(id); p != nil {
			acked := b.leaders.Acked.Get(id)
			p.AwaitPosition(ctx, acked)
			current = current && p.hasReached(acked)
		}
	}
	return current
}

// awaitCurrent is awaitAcked for callers that can wait for an election or a repair: it keeps trying until ctx ends.
func (b *Broker) awaitCurrent(ctx context.Context, partitions []uint16, since time.Time) (current bool) {
	for {
		i := slices.IndexFunc(partitions, func(id uint16) bool { return !b.isCurrent(id, since) })
		if i < 0 && b.awaitAcked(ctx, partitions) {
			return true
		}
		select {
		case <-b.leaders.KeepCurrent(partitions[max(i, 0)]):
		case <-ctx.Done():
			return false
		}
	}
}

// awaitListable waits until this node is current, or returns the error of [RequireCurrent].
func (b *Broker) awaitListable(ctx context.Context, partitions []uint16) (current bool, err error) {
	arrived := time.Now()
	if current = b.awaitAcked(ctx, partitions); !current && ctx.Value(allowStale{}) == nil {
		ctx, cancel := context.WithTimeout(ctx, listPatience)
		defer cancel()
		current = b.awaitCurrent(ctx, partitions, arrived)
	}
	return current, RequireCurrent(ctx, current, "topics")
}

// Recent reports whether this node had everything that was acknowledged in the reader's partitions a second ago. Only
// then may a page say that it is up to date. [Subscription.Poll] checks this itself.
func (s *Subscription) Recent() bool {
	r := s.lock()
	defer s.unlock()
	return len(r.lagging()) == 0
}

// lagging lists the reader's partitions that are not recent on this node.
func (r *readState) lagging() (partitions []uint16) {
	for _, c := range r.cursors {
		if !slices.Contains(partitions, c.partition) && !r.broker.isRecent(c.partition) {
			partitions = append(partitions, c.partition)
		}
	}
	return partitions
}

// awaitRecent asks the leaders if the reader is not recent, as at a node's first poll.
func (s *Subscription) awaitRecent(ctx context.Context) {
	partitions := s.lock().lagging()
	s.unlock()
	if len(partitions) > 0 && ctx.Err() == nil {
		s.broker.awaitAcked(ctx, partitions)
	}
}
