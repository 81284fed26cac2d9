package broker

import (
	"context"
	"slices"

	"github.com/pushd/pushd/broker/internal/lanes"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/internode"
)

// HasNumberedBatches reports whether nodes below peer protocol 13 cannot read one of b's replicas.
func HasNumberedBatches(b *Broker) bool {
	return slices.ContainsFunc(b.replicas(), (*replica.Replica).HasNumberedBatches)
}

// isRepeatable reports whether replicas recognise a second copy of every event of a batch.
func isRepeatable(batch []*pending) bool {
	return batch[0].Batch != nil || !slices.ContainsFunc(batch, func(p *pending) bool { return !p.IsRepeatable() })
}

// number makes a batch repeatable, and returns the lane that it takes until [queue.freeLane]. It returns nil if the batch
// needs none, or if some node is too old. A single node needs none, because it never loses a leader.
func (q *queue) number(ctx context.Context, batch []*pending) *lanes.Batch {
	options := &q.broker.options
	batch[0].Batch = nil // from the partition that it was rerouted from
	if isRepeatable(batch) || len(q.broker.catalog.Load().Nodes) < 2 || !options.has(internode.NumberedBatches) {
		return nil
	}
	options.RaiseFloor(ctx, internode.NumberedBatches) // so that no retry meets a node that was rolled back
	q.mu.Lock()
	defer q.mu.Unlock()
	batch[0].Batch = q.lanes.Begin(len(batch))
	return batch[0].Batch
}

func (q *queue) freeLane(lane *lanes.Batch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lanes.End(lane)
}
