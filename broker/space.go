package broker

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol/sleep"
)

// measureRest is how many times as long as it took a measurement of backlogs is used.
const measureRest = 20

// measurePatience is how long publishes wait for a new leader's first measurement.
const measurePatience = 250 * time.Millisecond

// noteSpace updates the free space on which a partition's backlogs depend.
func noteSpace(p *replica.Replica, log Log) {
	if disk := log.Disk(); disk != nil {
		p.NoteSpace(disk.QuorumSpace())
	}
}

// measureBacklogs finds out in the background who holds a partition's space, if this node leads and space is not ample.
func (b *Broker) measureBacklogs(p *replica.Replica) {
	here := b.batcherOf(p.ID())
	if here == nil || p.Space().Level == space.Ample {
		p.NoteHeld(nil)
		return
	}
	if began := time.Now(); here.measuring.CompareAndSwap(nil, &began) {
		b.spawn(func() {
			defer here.measuring.Store(nil)
			p.NoteHeld(p.MeasureHeld(b.running))
			sleep.For(b.running, max(2*trimPeriod, measureRest*time.Since(began)))
		})
	}
}

// pace precedes a write. On a short disk, it gives the backlogs time to give way.
func (b *batcher) pace(ctx context.Context, s *submission) {
	noteSpace(b.partition, b.log) // the bounds of backlogs depend on it too
	b.awaitMeasurement(ctx)
	if delay := b.partition.WriteDelay(s.proposals, s.events); delay > 0 {
		sleep.For(ctx, delay)
	}
}

// awaitMeasurement lets a new leader learn which backlogs are large, where that decides about refusals. Otherwise a stuck
// consumer would accept more jobs after every election. A longer measurement refuses nothing until it ends.
func (b *batcher) awaitMeasurement(ctx context.Context) {
	unknown := func() bool {
		s := b.partition.Space()
		return s.Level == space.Tight && s.Held == nil
	}
	if !unknown() {
		return
	}
	b.broker.measureBacklogs(b.partition)
	for began := b.measuring.Load(); began != nil && time.Since(*began) < measurePatience && unknown(); {
		if !sleep.For(ctx, time.Millisecond) {
			return
		}
	}
}
