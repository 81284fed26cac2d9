package subscriber

import (
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/wire"
)

// A subscription keeps its deferrals as removed marks without patterns. They share the lifetime of those marks, and nodes
// that do not know deferrals ignore them. The fingerprint holds [replica.Deferral.Entry] above these flags.
const (
	markUnindexed = 1 // the mark's position is also [replica.Deferral.Unindexed]
	markDoubt     = 2 // see cursor_doubt.go
	markFlagBits  = 2
)

func isDeferral(m wire.RemovedMark) bool { return m.Patterns == wire.MarkSet{} }

// owed returns the deferral that applies to the cursor's next read.
func (c *partitionCursor) owed() (d replica.Deferral) {
	for _, m := range c.reader.removed {
		if m.Partition == c.partition && m.Position > c.position && isDeferral(m) && !isDoubt(m) {
			d = d.Union(replica.Deferral{Until: m.Position, Unindexed: m.Position * (m.Fingerprint & markUnindexed), Entry: m.Fingerprint >> markFlagBits})
		}
	}
	return d
}

// owe adds a deferral to that of the cursor's partition. No other cursor of the partition may be further behind.
func (c *partitionCursor) owe(d replica.Deferral) {
	if !d.Any() {
		return
	}
	d = d.Union(c.owed())
	list := c.reader.removed.withoutDeferral(c.partition)
	if d.Unindexed > 0 {
		list = append(list, wire.RemovedMark{Fingerprint: d.Entry<<markFlagBits | markUnindexed, Partition: c.partition, Position: d.Unindexed})
	}
	if d.Until > d.Unindexed {
		list = append(list, wire.RemovedMark{Fingerprint: d.Entry << markFlagBits, Partition: c.partition, Position: d.Until})
	}
	if d.Doubted && d.Until > c.position {
		list = list.withDoubt(c.partition, d.Until)
	}
	c.reader.removed = list
}

// isRemote reports whether this node has no replica for the cursor, or a follower that lacks its start or its deferral's
// log entry. A leader serves every cursor, if necessary with a doubt: a cursor may name an entry that never comes.
func (c *partitionCursor) isRemote() bool {
	p := c.reader.hub.node.Local(c.partition)
	return p == nil || c.isAheadOf(p)
}

func (c *partitionCursor) isAheadOf(p *replica.Replica) bool {
	return p.Lacks(c.owed(), c.newestStart()) && !c.reader.hub.node.Leads(c.partition) || c.wouldGetHistory(p)
}

// needsReplica reports whether a feed lacks the knowledge for the cursor's next read.
func (c *partitionCursor) needsReplica() bool {
	return c.start != nil || c.isStarting() || c.owed().Any()
}

func (list removedMarks) withoutDeferral(partition uint16) removedMarks {
	return slices.DeleteFunc(list, func(m wire.RemovedMark) bool { return m.Partition == partition && isDeferral(m) && !isDoubt(m) })
}

// deferralsOf returns the deferrals of a text.
func deferralsOf(text *wire.Cursor) (list removedMarks) {
	for _, m := range text.Removed {
		if isDeferral(m) {
			list = append(list, m)
		}
	}
	return list
}
