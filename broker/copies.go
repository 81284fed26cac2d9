package broker

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/protocol"
)

const (
	copiesPatience = 700 * time.Millisecond // for which a removal's response waits for its copies
	copiesTimeout  = 10 * time.Second       // of each call of a sweep in the background
	copiesAtOnce   = 16                     // erasures that one page of copies has in flight
)

// sweep erases the copies of removed events in all partitions.
type sweep struct {
	broker   *Broker
	deadline time.Time   // zero in the background
	found    atomic.Bool // it has erased a copy
}

// eraseCopies follows an erasure or a deletion. When it returns nil, the copies are erased, or a record of the removal is
// stored and they will be. It continues if the caller has left, since the removal has taken effect.
func (b *Broker) eraseCopies(ctx context.Context, of copies.Originals) (found bool, err error) {
	s := sweep{broker: b, deadline: time.Now().Add(copiesPatience)}
	err = s.runOrPostpone(context.WithoutCancel(ctx), of)
	if err != nil {
		return false, protocol.OutcomeUnknown.Errorf("the events are removed from topic %s, but their dead letters and Web Push retries may not be; repeat the request (%v)", of.Topic, err)
	}
	return s.found.Load(), nil
}

// EraseOrphanedCopies erases those of some copies whose originals are known to be erased or deleted. The copies of one topic
// must be in order.
func (b *Broker) EraseOrphanedCopies(ctx context.Context, list []copies.Copy) error {
	s := sweep{broker: b}
	s.deadline, _ = ctx.Deadline()
	var originals []copies.Ref
	for _, c := range list {
		originals = append(originals, c.Of...)
	}
	fates, unknown := s.fatesOf(ctx, originals)
	isRemoved := func(r copies.Ref) bool { return fates[r].Removed }
	orphans := slices.DeleteFunc(slices.Clone(list), func(c copies.Copy) bool { return !slices.ContainsFunc(c.Of, isRemoved) })
	return cmp.Or(s.erase(ctx, orphans), unknown)
}

func (s *sweep) runOrPostpone(ctx context.Context, of copies.Originals) error {
	err := s.run(ctx, []copies.Originals{of})
	if err == nil {
		return nil
	}
	s.broker.options.Log.Debug("erasing copies continues in the background", "topic", of.Topic, "err", err)
	return s.broker.postponeSweep(ctx, of)
}

// run does all that it can: a partition that fails does not stop the others.
func (s *sweep) run(ctx context.Context, of []copies.Originals) error {
	routing := s.broker.catalog.Load().Routing()
	var group errgroup.Group
	for id := range uint16(routing.Count()) {
		group.Go(func() error { return s.runIn(ctx, id, copiesQuery{Of: of, Splits: routing.Splits}) })
	}
	return group.Wait()
}

// runIn erases the copies in one partition, a page at a time.
func (s *sweep) runIn(ctx context.Context, id uint16, q copiesQuery) (failure error) {
	if isAwaited := !s.deadline.IsZero(); isAwaited && s.hasNoCopies(ctx, id, q) {
		return nil
	}
	for {
		answer, err := s.ask(ctx, id, q)
		if err != nil {
			return err
		}
		if answer.Damaged {
			failure = ErrDamaged
		}
		confirmed, unknown := s.confirm(ctx, copies.NewSet(q.Of), answer.Copies)
		failure = cmp.Or(s.erase(ctx, confirmed), unknown, failure)
		if answer.Next == nil {
			return failure
		}
		q.After = *answer.Next
	}
}

// confirm leaves out the candidates whose originals are of another epoch. After an error, it also leaves out those in doubt.
func (s *sweep) confirm(ctx context.Context, set copies.Set, candidates []copies.Copy) ([]copies.Copy, error) {
	var doubted []copies.Ref
	for _, c := range candidates {
		for _, r := range c.Of {
			if set.MayHave(r) && !set.Names(r) {
				doubted = append(doubted, r)
			}
		}
	}
	fates, err := s.fatesOf(ctx, doubted)
	isRemoved := func(r copies.Ref) bool {
		fate, known := fates[r]
		return set.Names(r) || known && set.Has(r, fate)
	}
	isSpared := func(c copies.Copy) bool { return len(c.Of) > 0 && !slices.ContainsFunc(c.Of, isRemoved) }
	return slices.DeleteFunc(candidates, isSpared), err
}

// erase erases copies, and then theirs. An expired one was not read and may be unrelated, so its copies stay: if they
// descend from the original, they name it as their root.
func (s *sweep) erase(ctx context.Context, list []copies.Copy) error {
	var read, expired []copies.Copy
	for _, c := range list {
		if len(c.Of) > 0 {
			read = append(read, c)
		} else {
			expired = append(expired, c)
		}
	}
	var group errgroup.Group
	group.SetLimit(copiesAtOnce)
	for _, o := range copies.Group(expired, protocol.MaxEraseOffsets) {
		group.Go(func() error { return s.eraseOnly(ctx, o) })
	}
	for _, o := range copies.Group(read, protocol.MaxEraseOffsets) {
		group.Go(func() error {
			err := s.eraseOnly(ctx, o)
			if err != nil {
				return err
			}
			s.found.Store(true)
			return s.runOrPostpone(ctx, o)
		})
	}
	return group.Wait()
}

// eraseOnly succeeds if the copies' topic is gone. It fails if that has another epoch, since a forced recovery changes only
// the number.
func (s *sweep) eraseOnly(ctx context.Context, o copies.Originals) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err := s.broker.eraseEvents(ctx, o)
	if protocol.CodeOf(err) == protocol.NoSuchTopic {
		return nil
	}
	return err
}

// limit returns the context of one call.
func (s *sweep) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.deadline.IsZero() {
		return context.WithTimeout(ctx, copiesTimeout)
	}
	return context.WithDeadline(ctx, s.deadline)
}
