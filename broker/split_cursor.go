package broker

import (
	"context"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/feed"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A child shares its parent's positions up to the split, so a position in the parent is valid in the child. That is
// exact because no subscriber reads a replica whose topics differ from those that its routing table expects.

// inheritPositions gives a cursor text positions in the partitions that are newer than all that it names. Its issuer
// may have known some of them; then they have none of its topics, and the positions go unused.
func inheritPositions(current *catalog.Catalog, text *wire.Cursor) {
	for _, s := range current.Splits {
		if n := len(text.Partitions); n == 0 || s.Child <= text.Partitions[n-1].Partition {
			continue
		}
		parent := current.Routing().Parent(s.Child)
		for _, c := range text.Partitions {
			if c.Partition == parent {
				c.Partition, c.Position, c.Began = s.Child, min(c.Position, s.Position), min(c.Began, s.Position)
				text.Partitions = append(text.Partitions, c)
			}
		}
		text.Removed = inheritRemoved(text.Removed, parent, s)
	}
}

func inheritRemoved(list removedMarks, parent uint16, s catalog.Split) removedMarks {
	for _, m := range list {
		if m.Partition == parent && !isDoubt(m) {
			m.Partition, m.Position = s.Child, min(m.Position, s.Position)
			if isDeferral(m) && m.Fingerprint>>markFlagBits < firstReplicaID {
				m.Fingerprint &= markUnindexed // the child has its own log
			}
			list = append(list, m)
		}
	}
	return list
}

// cursorRouter keeps a subscription's cursors in step with the routing table. Its methods require the subscription's lock.
type cursorRouter struct{ *readState }

// routing returns the table that the cursors are for.
func (r cursorRouter) routing() catalog.Routing {
	return catalog.Routing{Base: r.broker.catalog.Load().Routing().Base, Splits: int(r.splits)}
}

// isOutdated reports whether update has work to do.
func (r cursorRouter) isOutdated() bool {
	if r.isDeferred() {
		return r.preparation.isDone()
	}
	return int(r.splits) < len(r.broker.catalog.Load().Splits)
}

// update applies the splits that the cursors lack.
func (r cursorRouter) update() {
	if !r.isOutdated() {
		return
	}
	current := r.broker.catalog.Load()
	if r.isDeferred() {
		r.resumeDeferred(current)
		return
	}
	for _, s := range current.Splits[r.splits:] {
		r.splits++
		r.split(s)
	}
	slices.SortStableFunc(r.cursors, compareCursors)
}

// split replaces each cursor in the parent by one for each side that has some of its selectors. It makes new values,
// because a running preparation refers to the old ones.
func (r cursorRouter) split(s catalog.Split) {
	routing, old := r.routing(), r.cursors
	parent := routing.Parent(s.Child)
	r.cursors, r.removed = nil, inheritRemoved(r.removed, parent, s)
	for _, c := range old {
		if c.partition != parent {
			r.cursors = append(r.cursors, c)
			continue
		}
		if c.cancelFetch(); c.start != nil {
			r.preparation.cancel()
			r.preparation = nil
		}
		child := *c
		child.partition, child.position, child.limits.began = s.Child, min(c.position, s.Position), min(c.limits.began, s.Position)
		for _, side := range []partitionCursor{*c, child} {
			members := slices.DeleteFunc(slices.Clone(c.members), func(i int) bool {
				return !r.selectors[i].Pattern() && !routing.Shard(side.partition).Owns(r.selectors[i].String())
			})
			if len(members) > 0 {
				r.addCursor(side, members)
			}
		}
	}
}

// isDeferred reports whether the subscription has no cursors, because its text names a partition that this node does
// not know yet.
func (r cursorRouter) isDeferred() bool { return r.preparation != nil && r.preparation.forCatalog }

// deferStart waits in the background for a newer routing table. An error instead would close an EventSource permanently.
func (r cursorRouter) deferStart(stale *catalog.Catalog) {
	s, view := r.Subscription, r.broker.options.Catalog
	wait := &preparation{done: make(chan struct{}), forCatalog: true}
	r.preparation = wait
	s.broker.spawn(func() {
		defer s.Wake()
		defer close(wait.done)
		ctx, cancel := context.WithTimeout(s.broker.running, settleTimeout)
		defer cancel()
		for i := 1; len(view.Current().Partitions) <= len(stale.Partitions) && !wait.certain && Pause(ctx, retryPause); i++ {
			wait.certain = i == int(settleTimeout/retryPause/2) && view.Confirm(ctx) == nil
		}
	})
}

func (r cursorRouter) resumeDeferred(current *catalog.Catalog) {
	confirmed := r.preparation.certain
	r.preparation = nil
	switch err := r.addCursors(current, wire.Start{Kind: wire.StartCursor, Cursor: r.startText}); {
	case err == nil:
	case confirmed: // a recovery has lost the split
		r.foreign = true
		r.addForeign(current)
	default:
		r.deferStart(current)
	}
	r.mergeCursors()
}

// isBlocked reports whether the subscription has to wait for a split to reach this node's catalog or replicas.
func (r cursorRouter) isBlocked() bool {
	return r.isDeferred() || slices.ContainsFunc(r.cursors, func(c *partitionCursor) bool {
		p := r.broker.local(c.partition)
		return p != nil && !agrees(c, p)
	})
}

// awaitRouting waits until a subscription is not blocked, for a second at most.
func awaitRouting(ctx context.Context, s *Subscription) {
	for range settleTimeout / retryPause {
		blocked := cursorRouter{s.lock()}.isBlocked()
		if s.unlock(); !blocked || !Pause(ctx, retryPause) {
			return
		}
	}
}

// expectedShard returns the topics that a cursor expects its partition to have.
func expectedShard(c *partitionCursor) catalog.Shard {
	if c.reader.splits == 0 {
		return catalog.Shard{Partition: c.partition}
	}
	return cursorRouter{c.reader}.routing().Shard(c.partition)
}

// agrees reports whether a replica has exactly the topics that a cursor expects of it. Callers check before and after
// a read. A start treats a frozen replica as split, because the child may already have acknowledged events.
func agrees(c *partitionCursor, p *Partition) bool {
	l := p.lineage.Load()
	has := catalog.Shard{Partition: p.id, Modulus: l.modulus}
	if c.start != nil && l.isFrozen() {
		has.Modulus = l.freeze.Modulus
	}
	return has == expectedShard(c) || !slices.ContainsFunc(c.selectors, func(s protocol.Selector) bool { return s.Pattern() || !has.Owns(s.String()) })
}

// feedOf returns the feed that can serve a cursor, nil if there is none.
func feedOf(c *partitionCursor) *feed.Feed {
	if f := c.reader.broker.feeds.Get(c.partition); f != nil && f.Modulus() == expectedShard(c).Modulus {
		return f
	}
	return nil
}
