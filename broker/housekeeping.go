package broker

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol/sleep"
)

// retain applies retention four times a second until the broker closes.
func (b *Broker) retain() {
	for sleep.For(b.running, untilTrim()) {
		for _, p := range b.replicas() {
			if log := b.logOf(p.ID()); log != nil { // a replica restores its snapshot before its log runs
				noteSpace(p, log)
			}
			b.measureBacklogs(p)
			now := b.options.Now()
			if p.Tend(now); p.IsOverdue(now) || p.EndsWithRemoved() {
				b.sendTime(p, now)
			}
			b.logTrims(p)
			b.logCuts(p)
		}
	}
}

// untilTrim returns the time until the wall clock shows a multiple of trimPeriod: then Raft's heartbeats leave, too, and an
// idle node wakes up once for all of it.
func untilTrim() time.Duration { return trimPeriod - time.Duration(time.Now().UnixNano())%trimPeriod }

// sendTime puts the time into the log if this node leads. Without new events, the time of the log would stand still,
// and no event would expire. A partition without a quorum does not delay the others.
func (b *Broker) sendTime(p *replica.Replica, now time.Time) {
	here := b.batcherOf(p.ID())
	if here == nil || now.UnixNano()-here.restoredAt.Load() <= int64(restoreQuiet) || !here.sendingTime.CompareAndSwap(false, true) {
		return
	}
	if !b.spawn(func() {
		defer here.sendingTime.Store(false)
		b.proposeOptional(p.ID(), command.EncodeForget(now.UnixNano(), nil)) // the list is empty: only the time counts
	}) {
		here.sendingTime.Store(false)
	}
}

// logTrims has held topics trimmed in the background if this node leads. It waits for each entry, so that publishes take
// turns with them.
func (b *Broker) logTrims(p *replica.Replica) {
	here := b.batcherOf(p.ID())
	if here == nil || !here.trimming.CompareAndSwap(false, true) {
		return
	}
	b.spawn(func() {
		defer here.trimming.Store(false)
		for trim := range p.Trims() {
			if !b.proposeOptional(p.ID(), trim.Encode()) {
				return
			}
		}
	})
}

// logCuts tells the operator of unfinished events that this node has removed as a partition's leader.
func (b *Broker) logCuts(p *replica.Replica) {
	if cut, due := p.TakeCut(time.Now()); due {
		b.options.Log.Warn("removed events that a webhook or consumer had not finished, because their topic or the disk is full",
			"partition", p.ID(), "events", cut.Events, "first_topic", cut.Topic, "low_on_space", p.Space().Level > space.Ample)
	}
}

// tidy proposes checksums and topics to forget for the partitions that this node leads, until the broker closes. A
// partition without a quorum delays this, so disk space is reclaimed in a goroutine of its own.
func (b *Broker) tidy() {
	b.spawn(b.reclaim)
	lastMinute := b.options.Now()
	for sleep.For(b.running, untilTrim()) {
		now := b.options.Now()
		minutely := now.Sub(lastMinute) >= time.Minute
		if minutely {
			lastMinute = now
		}
		for _, p := range b.replicas() {
			for _, c := range p.TakeDivergences() {
				b.resolveDivergence(p, c.First)
			}
			b.proposeChecksums(p)
			b.relieveMemory(p)
			if minutely {
				b.forgetUnused(p, now)
			}
		}
	}
}

// forgetUnused proposes to forget all topics that nobody uses, if this node leads. It waits for each entry, so that
// publishes take turns with them.
func (b *Broker) forgetUnused(p *replica.Replica, now time.Time) {
	proposes := b.batcherOf(p.ID()) != nil
	for list := range p.Unused(now) {
		proposes = proposes && b.proposeOptional(p.ID(), command.EncodeForget(now.UnixNano(), list))
	}
}

// proposeOptional proposes an entry of housekeeping, and reports whether it was applied. If not, a later round does it.
func (b *Broker) proposeOptional(id uint16, entry []byte) bool {
	ctx, cancel := context.WithTimeout(b.running, publishTimeout)
	defer cancel()
	_, err := b.proposeHere(ctx, id, entry)
	return err == nil
}
