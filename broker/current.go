package broker

import (
	"context"
	"math"
	"time"

	"github.com/pushd/pushd/protocol"
)

// listPatience is how long a list waits for a leader. It covers a pause of a second and the election that follows.
const listPatience = 4 * time.Second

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
	return protocol.NoLeader.Errorf("this node cannot confirm with a quorum that its %s are current; retry, use another node, or read this node's state with stale=1 in the URL of a GET (pushctl: --stale)", what)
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

// awaitListable waits until this node is current, or returns the error of [RequireCurrent].
func (b *Broker) awaitListable(ctx context.Context, partitions []uint16) (current bool, err error) {
	arrived := time.Now().Add(1) // an answer of the same instant may be older
	if current = b.hub.AwaitAcked(ctx, partitions); !current && ctx.Value(allowStale{}) == nil {
		ctx, cancel := context.WithTimeout(ctx, listPatience+b.options.DiskDelay())
		defer cancel()
		current = b.hub.AwaitCurrent(ctx, partitions, arrived)
	}
	return current, RequireCurrent(ctx, current, "topics")
}
