package broker

import (
	"github.com/pushd/pushd/broker/internal/command"

	"github.com/pushd/pushd/protocol/sleep"
)

// watchDue starts the publication of due events in the partitions that this node leads, until the broker closes. It has
// its own goroutine, so that retention never delays it.
func (b *Broker) watchDue() {
	for sleep.For(b.running, untilTrim()) {
		if b.options.Provisional != nil && b.options.Provisional() {
			continue // an early publication cannot be undone
		}
		for _, p := range b.replicas() {
			here := b.batcherOf(p.ID())
			if here != nil && p.PendingStats(b.options.Now()).HasDue && here.publishingDue.CompareAndSwap(false, true) {
				b.spawn(here.publishDue)
			}
		}
	}
}

// publishDue publishes the events that are due when it starts. It waits for each entry, so that publishes take turns with
// them. After a failure, or on a full disk, they stay pending for the next round.
func (b *batcher) publishDue() {
	defer b.publishingDue.Store(false)
	now := b.broker.options.Now
	began := now()
	for b.partition.PendingStats(began).HasDue && !now().Before(began) { // the clock may be set back meanwhile
		noteSpace(b.partition, b.log)
		entry := command.EncodePublishDue(now().UnixNano(), command.MaxEvents, maxBatchBytes)
		if b.log.Writable() != nil || !b.broker.proposeOptional(b.partition.ID(), entry) || b.broker.batcherOf(b.partition.ID()) != b {
			return
		}
	}
}
