package broker

import (
	"context"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/subscriber"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// followSplits restarts the feeds of the partitions that a new catalog has split, and wakes their subscribers.
func (b *Broker) followSplits(was, current *catalog.Catalog) {
	for _, s := range current.Splits[min(len(was.Splits), len(current.Splits)):] {
		b.splitAt.Store(new(time.Now()))
		b.feeds.Restart(current.Routing().Parent(s.Child))
		b.spawn(func() { b.hub.WakePartition(s.Child) })
	}
}

// routed calls attempt, which routes by the current catalog, again for as long as a replica disagrees with it.
func routed[T any](ctx context.Context, attempt func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	for {
		result, err := attempt()
		if !replica.IsMoved(err) {
			return result, err
		}
		if !sleep.For(ctx, retryPause) {
			return result, subscriber.StaleRoutingError()
		}
	}
}

// listAgreed lists a replica's topics, unless it has others than the query's routing table expects.
func (b *Broker) listAgreed(p *replica.Replica, q topicsQuery) ([]protocol.TopicInfo, error) {
	expected := catalog.Routing{Base: b.catalog.Load().Routing().Base, Splits: q.Splits}.Shard(p.ID())
	before := p.Shard()
	list := q.list(p)
	if after := p.Shard(); q.Name != "" && after.Owns(q.Name) || before == expected && after == expected {
		return list, nil
	}
	return nil, replica.MovedError(p.ID())
}

// routedBy returns the generation of the routing table that chose the publish's queue.
func (p *pending) routedBy() int { return len(p.request.catalog.Splits) }

// awaitAncestors waits for the publishes that were queued before this partition existed. They may be earlier events
// of its topics. It returns false if ctx ends first.
func (q *queue) awaitAncestors(ctx context.Context, routing catalog.Routing) bool {
	generations := int(q.partition) - routing.Base + 1 // that lack this partition
	for id := q.partition; int(id) >= routing.Base; {
		id = routing.Parent(id)
		for ancestor := q.broker.queueOf(id); ancestor.holdsOlder(generations); {
			if !sleep.For(ctx, splitPoll) {
				return false
			}
		}
	}
	return true
}

func (q *queue) holdsOlder(generation int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.unanswered[:generation], func(n int32) bool { return n > 0 })
}

// reroute delivers publishes by the current routing table, once that differs from one which a replica has rejected.
// They stay in flight in their original queue, which keeps their order. unknown is as for [queue.deliver].
func (q *queue) reroute(ctx context.Context, batch []*pending, unknown error) {
	b := q.broker
	for b.catalog.Load().PartitionOf(batch[0].Event.Topic) == q.partition {
		if !sleep.For(ctx, splitPoll) {
			q.refuse(batch, q.refusal(subscriber.StaleRoutingError(), unknown))
			return
		}
	}
	routing, parts := b.catalog.Load().Routing(), map[uint16][]*pending{}
	for _, p := range batch {
		id := routing.PartitionOf(p.Event.Topic)
		parts[id] = append(parts[id], p)
	}
	for id, part := range parts {
		b.queueOf(id).deliver(ctx, part, unknown)
	}
}
