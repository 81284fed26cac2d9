package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/broker/internal/matching"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
	"github.com/pushd/pushd/protocol/sleep"
)

const (
	copiesPeriod = 4 * trimPeriod   // between looks for new copies and postponed sweeps
	recheckFor   = 10 * time.Minute // the age up to which a new leader checks the originals of copies
	prunePeriod  = time.Minute
	maxSweepRest = time.Minute // after postponed sweeps have failed
	sweepsAtOnce = 256         // removals in one question
)

// copyKeeper does the background work on one replica's copies.
type copyKeeper struct {
	broker  *Broker
	replica *replica.Replica

	running  atomic.Bool // whoever has set it owns what follows
	settled  uint64      // the position at which there was nothing left to do
	prunedAt time.Time

	leads   bool
	checked uint64 // position of the last copy whose original was looked up
	swept   uint64 // position of the last postponed sweep that is done
	sweepAt time.Time
}

// postponeSweep stores a removal whose copies may not all be erased. It uses a topic in the removal's own partition, so
// that a removal depends on no other.
func (b *Broker) postponeSweep(ctx context.Context, of copies.Originals) error {
	routing := b.catalog.Load().Routing()
	e := protocol.Event{ContentType: "application/json"}
	for i := 0; e.Topic == "" || routing.PartitionOf(e.Topic) != routing.PartitionOf(of.Topic); i++ {
		e.Topic = retention.RemovalsPrefix + strconv.Itoa(i)
	}
	e.Data, _ = json.Marshal(of) // it always encodes
	_, err := b.Publish(ctx, &protocol.Publish{Event: e})
	return err
}

// keepCopies starts the keepers that have work, until the broker closes. Each has a goroutine, so a partition that waits
// for another delays no third.
func (b *Broker) keepCopies() {
	keepers := map[*replica.Replica]*copyKeeper{}
	for sleep.For(b.running, copiesPeriod-time.Duration(time.Now().UnixNano())%copiesPeriod) {
		replicas := b.replicas()
		maps.DeleteFunc(keepers, func(p *replica.Replica, _ *copyKeeper) bool { return !slices.Contains(replicas, p) })
		for _, p := range replicas {
			if keepers[p] == nil {
				keepers[p] = &copyKeeper{broker: b, replica: p}
			}
			keepers[p].startIfDue()
		}
	}
}

func (k *copyKeeper) startIfDue() {
	b, p := k.broker, k.replica
	if k.running.Load() || b.local(p.ID()) == nil {
		return
	}
	if leads := b.batcherOf(p.ID()) != nil; leads != k.leads {
		k.leads, k.settled, k.checked = leads, 0, 0
	}
	if k.settled == p.End() && (p.Copies().Bytes() == 0 || time.Since(k.prunedAt) < prunePeriod) {
		return
	}
	k.running.Store(true)
	b.spawn(func() {
		defer k.running.Store(false)
		k.work(b.running)
	})
}

// work leaves what fails to its next turn.
func (k *copyKeeper) work(ctx context.Context) {
	end := k.replica.End()
	err := k.index(ctx, end)
	if k.leads {
		err = cmp.Or(err, k.checkNew(ctx, end), k.finishSweeps(ctx))
	}
	if err != nil {
		k.broker.options.Log.Debug("work on copies is unfinished", "partition", k.replica.ID(), "err", err)
		return
	}
	k.settled = end
}

// index rests for as long as it works. A search does not, so whatever waits for the index extends it at full speed.
func (k *copyKeeper) index(ctx context.Context, end uint64) error {
	x := k.replica.Copies()
	if time.Since(k.prunedAt) >= prunePeriod {
		k.prunedAt = time.Now()
		x.Prune(ctx)
	}
	for {
		began := time.Now()
		done, err := x.Extend(ctx, end)
		if done || err != nil {
			return err
		}
		sleep.For(ctx, time.Since(began))
	}
}

// checkNew erases the copies that were on their way while their originals were removed, and that the sweep has missed.
func (k *copyKeeper) checkNew(ctx context.Context, end uint64) error {
	if k.checked == 0 {
		k.checked = k.replica.OlderThan(recheckFor)
	}
	for selectors := copies.Selectors(); k.checked < end; {
		records, reached, err := k.read(ctx, selectors, k.checked, protocol.MaxEraseOffsets)
		if err != nil {
			return err
		}
		list := make([]copies.Copy, len(records))
		for i, r := range records {
			list[i] = copies.From(&r.Event)
		}
		err = k.broker.EraseOrphanedCopies(ctx, list)
		if err != nil {
			return err
		}
		k.checked = reached
	}
	return nil
}

// finishSweeps runs the partition's postponed sweeps, and deletes their topics once all have succeeded.
func (k *copyKeeper) finishSweeps(ctx context.Context) error {
	topics := k.replica.List("", retention.RemovalsPrefix, "", protocol.MaxPageEvents)
	if len(topics) == 0 {
		return nil
	}
	began := time.Now()
	if began.Before(k.sweepAt) {
		return fmt.Errorf("sweeps rest until %v", k.sweepAt)
	}
	err := k.sweepAll(ctx)
	if err != nil {
		k.sweepAt = time.Now().Add(min(time.Since(began), maxSweepRest))
		return err
	}
	for _, t := range topics {
		err = cmp.Or(err, deleteTopic(ctx, k.broker, t.Topic, &topicVersion{t.Epoch, t.LastOffset}))
	}
	return err
}

// sweepAll continues after a failure, since other partitions may have the copies of later removals.
func (k *copyKeeper) sweepAll(ctx context.Context) (failure error) {
	selectors, _ := protocol.ParseSelectors([]string{retention.RemovalsPrefix + "*"}) // it is valid
	for after, end := k.swept, k.replica.End(); after < end; {
		records, reached, err := k.read(ctx, selectors, after, sweepsAtOnce)
		if err != nil {
			return err
		}
		failure = cmp.Or(k.sweep(ctx, records), failure)
		after = reached
		if failure == nil {
			k.swept = reached
		}
	}
	return failure
}

func (k *copyKeeper) sweep(ctx context.Context, records []*Record) error {
	if len(records) == 0 {
		return nil
	}
	list := make([]copies.Originals, len(records))
	for i, r := range records {
		err := json.Unmarshal(r.Data, &list[i])
		if err != nil {
			return fmt.Errorf("read event %d of %s: %w", r.Offset, r.Topic, err)
		}
	}
	s := sweep{broker: k.broker}
	return s.run(ctx, list)
}

// read returns the next retained events of some topics, and the position that it has reached.
func (k *copyKeeper) read(ctx context.Context, selectors []protocol.Selector, after uint64, limit int) (records []*Record, reached uint64, err error) {
	p := k.replica
	places, _, reached := p.Places(selectors, after, math.MaxUint64, limit, func(topic string) bool { return matching.Covers(selectors, topic) })
	if reached == after || ctx.Err() != nil {
		return nil, after, cmp.Or(ctx.Err(), replica.ErrGone)
	}
	positions := make([]uint64, len(places))
	for i, at := range places {
		positions[i] = at.Position
	}
	records, err = p.RecordsAt(positions)
	if err != nil {
		k.broker.repairs.Start(p, err)
		return nil, after, err
	}
	if len(records) < len(positions) {
		reached = positions[len(records)-1]
	}
	return slices.DeleteFunc(records, func(r *Record) bool { return r == nil }), reached, nil
}
