package subscriber

import (
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/segment"
)

// isLimited reports whether the cursor has yet to pass events that a start of -N may skip.
func (c *partitionCursor) isLimited() bool { return c.limits.Last > 0 && c.position < c.limits.Began }

// isStarting reports whether the cursor's start still suppresses gaps. A feed must not serve it then: the feed may have
// expired events, and the gap after them would count as one from before the start.
func (c *partitionCursor) isStarting() bool { return c.position < c.limits.Began && c.hasPattern() }

// Limits reports whether one of the cursor's selectors that started at -N matches a topic.
func (c *partitionCursor) Limits(topic string) bool {
	r := c.reader
	return slices.ContainsFunc(c.members, func(i int) bool { return r.limited.Has(r.encoder.markOf[i]) && r.selectors[i].Match(topic) })
}

// exemptMembers returns the indices in c.selectors of those that did not start at -N.
func (c *partitionCursor) exemptMembers() (list []uint64) {
	for n, i := range c.members {
		if !c.reader.limited.Has(c.reader.encoder.markOf[i]) {
			list = append(list, uint64(n))
		}
	}
	return list
}

// source returns the local replica if it can serve the cursor. One that lags behind a start of -N cannot tell which
// events were the last, nor one that lags behind a deferral which were lost.
func (c *partitionCursor) source() *replica.Replica {
	p := c.reader.hub.node.Local(c.partition)
	if p != nil && (c.isLimited() && !p.HasReached(c.limits.Began) || c.isOwedBeyond(p)) {
		return nil
	}
	return p
}

// applySkips filters the response of a node before protocol 5, which lists the events to skip instead of omitting them.
func (c *partitionCursor) applySkips(a *Response) {
	if len(a.skips) > 0 {
		a.Records = slices.DeleteFunc(a.Records, func(e *segment.Record) bool {
			return e.Position <= a.limits.Began && e.Offset <= a.skips[e.Topic] && c.Limits(e.Topic)
		})
		a.skips = nil
	}
}

// alignStarts gives the cursors that started together in a partition the limits that they will have once merged, so
// that the cursor text holds them once.
func alignStarts(cursors []*partitionCursor) {
	if len(cursors) == 1 {
		return
	}
	earliest := map[uint16]replica.Start{}
	for _, c := range cursors {
		if l, ok := earliest[c.partition]; c.started && ok {
			earliest[c.partition] = replica.Start{Began: min(l.Began, c.limits.Began), Since: min(l.Since, c.limits.Since)}
		} else if c.started {
			earliest[c.partition] = c.limits
		}
	}
	for _, c := range cursors {
		if c.started {
			c.limits.Began, c.limits.Since = earliest[c.partition].Began, earliest[c.partition].Since
		}
	}
}
