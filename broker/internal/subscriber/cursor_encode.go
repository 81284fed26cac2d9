package subscriber

import (
	"cmp"
	"slices"

	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// cursorEncoder turns a subscription's positions into the text that clients get. It reuses its memory for each event.
type cursorEncoder struct {
	marks  []wire.Mark // in ascending order of fingerprint
	markOf []int       // by selector: its index in marks
	set    uint64      // the hash of all selectors, once it was needed
	wide   bool        // all nodes are known to read wide cursors
	places []wire.PartitionCursor
	text   []byte
	last   string // the latest text
}

// reset prepares the parts that all cursors of a subscription share.
func (e *cursorEncoder) reset(selectors []protocol.Selector, salt wire.Salt) {
	e.marks, e.markOf, e.set, e.wide = e.marks[:0], e.markOf[:0], 0, false
	for i, s := range selectors { // Offset carries the selector's index through the sort
		e.marks, e.markOf = append(e.marks, wire.Mark{Fingerprint: salt.Fingerprint(s.String()), Offset: uint64(i)}), append(e.markOf, 0)
	}
	slices.SortFunc(e.marks, func(a, b wire.Mark) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) })
	for m := range e.marks {
		e.markOf[e.marks[m].Offset], e.marks[m].Offset = m, 0
	}
}

// cursorText returns the subscription's cursor in the form that clients get.
func (r *readState) cursorText() string {
	if !r.begun || r.foreign {
		return r.startText
	}
	return r.encoder.encode(r)
}

func (e *cursorEncoder) encode(r *readState) string {
	c := e.describe(r)
	if len(e.marks) > protocol.MaxMarks || len(c.Partitions) > maxNarrowPositions || c.Exempt != (wire.MarkSet{}) || len(c.Removed) > 0 {
		e.wide = e.wide || r.hub.node.Has(internode.WideCursors)
		if c.Wide = e.wide; !c.Wide {
			e.narrow(&c, r)
		}
	}
	if e.text = c.Append(e.text[:0], r.salt); len(e.text) > MaxCursorText {
		dropGapHints(&c)
		e.text = c.Append(e.text[:0], r.salt)
	}
	if len(e.text) > MaxCursorText && len(c.Removed) > 0 {
		c.Removed = r.removed.condensed()
		e.text = c.Append(e.text[:0], r.salt)
	}
	if n := len(r.removed); len(e.text) > MaxCursorText {
		if r.removed = slices.DeleteFunc(r.removed, func(m wire.RemovedMark) bool { return !isDeferral(m) }); len(r.removed) < n {
			return e.encode(r) // resuming may then repeat events
		}
	}
	if string(e.text) != e.last {
		e.last = string(e.text)
	}
	return e.last
}

// describe returns the subscription's exact state.
func (e *cursorEncoder) describe(r *readState) wire.Cursor {
	for i, m := range e.markOf {
		e.marks[m].Offset = r.seen[i]
	}
	var exempt wire.MarkSet
	e.places = e.places[:0]
	for n, c := range r.cursors {
		place := wire.PartitionCursor{Partition: c.partition, Position: c.position}
		// Topics beside a pattern need the limits too: merged cursors keep only what both have.
		if c.limits.Began > c.position && (len(r.patterns) > 0 || c.limits.Last > 0) {
			place.Began, place.Since, place.Last = c.limits.Began, c.limits.Since, c.limits.Last
		}
		var members wire.MarkSet
		hasSiblings := n > 0 && r.cursors[n-1].partition == c.partition || n+1 < len(r.cursors) && r.cursors[n+1].partition == c.partition
		if hasSiblings || place.Last > 0 {
			for _, i := range c.members {
				members.Add(e.markOf[i])
				if place.Last > 0 && !r.limited.Has(e.markOf[i]) {
					exempt.Add(e.markOf[i])
				}
			}
		}
		if hasSiblings {
			place.SetMarks(members)
		}
		e.places = append(e.places, place)
	}
	if !slices.IsSortedFunc(e.places, compareEncoded) {
		slices.SortFunc(e.places, compareEncoded)
	}
	r.removed = r.removed.ahead(r.cursors)
	return wire.Cursor{Marks: e.marks, Partitions: e.places, Exempt: exempt, Removed: r.removed}
}

// narrow reduces a cursor to what nodes before protocol 5 can read. Resuming from it may repeat events, but skips none.
func (e *cursorEncoder) narrow(c *wire.Cursor, r *readState) {
	if len(e.marks) > protocol.MaxMarks {
		if e.set == 0 {
			e.set = r.salt.SetFingerprint(r.selectors)
		}
		c.Marks, c.Set = nil, e.set
		c.Partitions = slices.CompactFunc(c.Partitions, samePartition)
	}
	for i := range c.Partitions {
		place := &c.Partitions[i]
		if c.Marks == nil {
			place.SetMarks(wire.MarkSet{})
		}
		if place.Last > 0 && slices.ContainsFunc(r.cursors, func(c *partitionCursor) bool {
			return c.partition == place.Partition && c.position < place.Began && len(c.exemptMembers()) > 0
		}) {
			place.Last = 0
		}
	}
}

// dropGapHints shortens a cursor by what only makes gaps precise. It resumes at the same events, but gaps may include
// events that the subscriber has not missed.
func dropGapHints(c *wire.Cursor) {
	for i := range c.Marks {
		c.Marks[i].Offset = 0
	}
	for i := range c.Partitions {
		place := &c.Partitions[i]
		if place.Since = 0; place.Last == 0 {
			place.Began = 0
		}
	}
}

func samePartition(a, b wire.PartitionCursor) bool { return a.Partition == b.Partition }

func compareEncoded(a, b wire.PartitionCursor) int {
	return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Position, b.Position))
}
