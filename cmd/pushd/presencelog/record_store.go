package presencelog

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/pushd/pushd/protocol"
)

// store publishes events in order, and applies those that were stored.
//
// A partition checks each event's expected offset by itself. So in a batch of a stale writer, a later event would be stored
// if another writer's events happen to end at its offset. An event therefore goes out only after its predecessor is stored,
// or is chained to it. Chains are for bursts only: each record that uses them takes the place of one of the 10,000 producers
// that the partition remembers for applications.
func (r *record) store(ctx context.Context, events []protocol.Publish) error {
	size := 1
	if len(events) >= minChain {
		size = len(events)
		r.chains.link(events)
	}
	for batch := range slices.Chunk(events, size) {
		for i, result := range r.of.Broker.PublishBatch(ctx, batch) {
			if result.Err != nil {
				return result.Err
			}
			e := batch[i].Event
			e.Offset = *batch[i].IfMatch + 1 // the result of a repeated attempt can lack it
			r.take(&e)
		}
	}
	return nil
}

// chains numbers batches as epochs of a producer that no other writer uses. The zero value is ready.
type chains struct {
	producer string
	epoch    uint64
}

// link makes the partition refuse each event unless it has stored the one before.
func (c *chains) link(events []protocol.Publish) {
	if c.producer == "" {
		c.producer = rand.Text()
	}
	c.epoch++
	for i := range events {
		events[i].Producer = &protocol.Producer{ID: c.producer, Epoch: c.epoch, Seq: uint64(i)}
	}
}
