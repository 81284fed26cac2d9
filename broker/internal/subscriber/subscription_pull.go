package subscriber

import (
	"fmt"
	"slices"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// page collects the result of one Pull or Poll.
type page struct {
	Batch
	events, bytes     int  // that there is room for
	elsewhere         bool // events may be missing that another node has
	skipped, skipCost int  // by a filter
	gaps              int  // given by the present read, and not yet deducted from events
}

func newPage(events int) *page { return &page{events: events, bytes: replica.MaxReadBytes} }

func (b *page) full() bool { return b.events <= 0 || b.bytes <= 0 || b.skipCost >= MaxPullSkips }

// pull adds the events that are there to a page, with mu held.
func (r *readState) pull(b *page) error {
	if r.failed == nil && r.hub.node.Running.Err() != nil {
		r.failed = protocol.ShuttingDown.Errorf("this node is stopping; resume from your cursor on another node")
	}
	r.needsDisk = r.needsDisk && r.avoidDisk
	begun := r.failed == nil && r.begin(!r.avoidDisk)
	if r.failed != nil {
		return r.failed
	}
	confirmed := r.takeConfirmation() // before any read, which could otherwise be older
	moreLive, storedWait := r.pullLive(b)
	if !begun && len(b.Items) > 0 {
		r.beginAtArrival()
	}
	if !begun || storedWait {
		b.Cursor, b.UpToDate, b.elsewhere = r.cursorText(), false, false
		return nil
	}
	if r.foreign {
		if r.failed = r.giveForeignGaps(b); r.failed != nil {
			return r.failed
		}
	}
	if r.failed = r.pullPartitions(b, moreLive, confirmed); r.failed != nil {
		return r.failed
	}
	if r.failed = r.reportDoubt(b); r.failed != nil {
		return r.failed
	}
	b.Cursor, b.Ended = r.cursorText(), b.UpToDate && allEnded(r.cursors)
	return nil
}

// pullPartitions adds the stored events, and decides whether the page is up to date.
func (r *readState) pullPartitions(b *page, moreLive, confirmed bool) error {
	partitions := r.partitions()
	r.turn++ // so that a busy partition does not starve the others
	readAll, lags := !moreLive, r.isUncertain()
	b.elsewhere = false
	for i := range partitions {
		partition := partitions[(i+r.turn)%len(partitions)]
		lags = lags || r.replicaIsBehind(partition)
		end, err := r.pullPartition(partition, b)
		if err != nil {
			return err
		}
		b.elsewhere = b.elsewhere || !end && r.firstCursor(partition).isRemote()
		readAll = readAll && end
	}
	if b.UpToDate = readAll && !lags; !b.UpToDate && r.hasFinalNews() {
		if b.UpToDate = readAll && confirmed; !b.UpToDate {
			r.requestConfirmation()
		}
	}
	return nil
}

// giveForeignGaps tells a reader with a cursor of another cluster that it may have missed events, by one gap for each
// selector. Only the last gap moves the reader's cursor. A reader that breaks off before is told of all of them again.
func (r *readState) giveForeignGaps(b *page) error {
	if r.options.has(failsOnGap) {
		return protocol.EventsGone.Errorf("the cursor is from another cluster or from data that a recovery has lost, so events may be missing; resume without on_gap=error, or use another start position")
	}
	for i, s := range r.selectors {
		r.foreign = i < len(r.selectors)-1
		b.Items = append(b.Items, Item{Gap: &protocol.Gap{Topic: s.String(), Reason: protocol.GapEpochChanged}, Cursor: r.cursorText()})
	}
	return nil
}

// partitions lists where the reader has cursors, in order.
func (r *readState) partitions() (list []uint16) {
	for _, c := range r.cursors {
		if len(list) == 0 || list[len(list)-1] != c.partition {
			list = append(list, c.partition)
		}
	}
	return list
}

// replicaIsBehind reports whether the replica here lacks events that this node has acknowledged, or that come before the
// reader's cursor.
func (r *readState) replicaIsBehind(partition uint16) bool {
	p := r.hub.node.Local(partition)
	if p == nil {
		return false
	}
	position := r.hub.node.Leaders.Acked.Get(partition)
	for _, c := range r.cursors {
		if c.partition == partition {
			position = max(position, c.position)
		}
	}
	return !p.HasReached(position)
}

// pullPartition adds the events of a partition, and reports whether these are all. It begins with the cursor that is
// furthest behind, so that events come in the order of the partition.
func (r *readState) pullPartition(partition uint16, b *page) (end bool, err error) {
	for {
		r.mergeCursors()
		c := r.firstCursor(partition)
		last := c.next() == 0
		if end, err = c.pullFiltered(b); err != nil || !end {
			return false, err
		}
		if last && !c.hasOthersBehind() {
			return true, nil
		}
	}
}

func (r *readState) firstCursor(partition uint16) *partitionCursor {
	return r.cursors[slices.IndexFunc(r.cursors, func(c *partitionCursor) bool { return c.partition == partition })]
}

// hasOthersBehind reports whether another cursor of the partition is behind this one. That happens if the two could not
// be merged.
func (c *partitionCursor) hasOthersBehind() bool {
	return slices.ContainsFunc(c.reader.cursors, func(other *partitionCursor) bool {
		return other.partition == c.partition && other.position < c.position
	})
}

// pull adds the events after the cursor, up to the next cursor of the partition, and reports whether it got that far.
func (c *partitionCursor) pull(b *page) (end bool, err error) {
	if b.full() {
		return false, nil
	}
	upTo := c.next()
	got, ok, err := c.read(b.events, upTo)
	if err != nil || !ok {
		return false, err
	}
	c.owe(got.Owed)
	gaps := c.withUnknownStarts(got.Gaps)
	for _, e := range got.Records {
		if b.events <= 0 {
			return false, nil // another node may return more than was asked for
		}
		for len(gaps) > 0 && gaps[0].At <= e.Position { // the event's cursor passes a gap at its own position
			if err := c.giveGap(gaps, e.Position-1, got.Entry, b); err != nil {
				return false, err
			}
			gaps = gaps[1:]
		}
		c.give(e, b)
	}
	for ; len(gaps) > 0; gaps = gaps[1:] {
		if err := c.giveGap(gaps, got.UpTo, got.Entry, b); err != nil {
			return false, err
		}
	}
	b.events -= b.gaps // they leave less room for the next cursor
	c.position, b.gaps = max(c.position, got.UpTo), 0
	if got.End && upTo == 0 && c.position >= c.limits.Began && !c.isStarting() {
		c.limits, c.starts = replica.Start{}, nil                        // the reader has passed all events that it did not ask for
		c.reader.removed = c.reader.removed.withoutDeferral(c.partition) // a doubted or edited one can lie beyond the end
	}
	return got.End, nil
}

// give adds an event, unless the reader already has it.
func (c *partitionCursor) give(e *segment.Record, b *page) {
	c.position = e.Position
	if c.isCoveredBeyond(e.Topic, e.Position, e.Position) {
		return
	}
	r := c.reader
	if i, ok := r.indexOf(e.Topic); ok {
		c.reportRecreation(i, e, b)
		r.seen[i] = e.Offset
	}
	if e.IsDeletion() {
		c.reportDeletion(e.Topic, e.Epoch, e.Position, b)
		return
	}
	if r.filtering.skips(e, b) {
		return
	}
	b.events--
	b.bytes -= len(e.Data)
	b.Items = append(b.Items, Item{Event: e, Cursor: r.cursorText()})
}

// giveGap adds the first of some gaps, unless it is not for the reader. The cursor then stands at the last lost event,
// so that a reader that comes back with it is not told again. But the cursor does not pass the next gap, nor UpTo,
// where an event follows. If that leaves it inside the gap, it gets a deferral with the log index entry, so that no
// feed or lagging replica delivers the rest of the gap's events.
func (c *partitionCursor) giveGap(gaps []replica.Gap, upTo, entry uint64, b *page) error {
	g := gaps[0]
	if c.wasLostBefore(&g) || c.isCoveredBeyond(g.Topic, g.At, g.Until) {
		return nil
	}
	r := c.reader
	if r.options.has(failsOnGap) && !g.IsDeletionNotice() {
		loss := fmt.Sprintf("events %d to %d of %s are gone", g.From, g.To, g.Topic)
		if g.To == 0 {
			loss = fmt.Sprintf("events of %s may be missing", g.Topic)
		} else if g.FromUnknown {
			loss = fmt.Sprintf("events up to %d of %s are gone", g.To, g.Topic)
		}
		return protocol.EventsGone.Errorf("%s (%s); resume without on_gap=error, or use another start position", loss, g.Reason)
	}
	if len(gaps) > 1 {
		upTo = min(upTo, gaps[1].At-1)
	}
	if c.position = max(c.position, min(g.Until, upTo)); c.position < g.Until && g.To > 0 {
		c.owe(replica.Deferral{Until: g.Until, Entry: entry})
	}
	if i, ok := r.indexOf(g.Topic); ok {
		if r.seen[i] = g.To; g.Over && c.position >= g.Until {
			r.seen[i] = 0 // it has seen nothing of the next epoch
		}
	}
	if g.IsDeletionNotice() {
		c.reportDeletion(g.Topic, g.Epoch, g.At, b)
		return nil
	}
	b.gaps++
	gap := &protocol.Gap{Topic: g.Topic, Epoch: g.Epoch, From: g.From, To: g.To, Reason: g.Reason, FromUnknown: g.FromUnknown}
	b.Items = append(b.Items, Item{Gap: gap, Cursor: r.cursorText()})
	return nil
}

// withUnknownStarts returns the gaps of a read, marked where the subscriber may have received their first events. The
// replica knows nothing of what removed selectors have delivered. The cursor must not have moved yet, because it
// forgets the removed selectors that it passes.
func (c *partitionCursor) withUnknownStarts(gaps []replica.Gap) []replica.Gap {
	gaps = slices.Clone(gaps)
	for i, g := range gaps {
		seen, _ := c.Seen(g.Topic)
		exact := g.To == 0 || seen > 0 && g.From == seen+1
		gaps[i].FromUnknown = !exact && (g.FromUnknown || c.reader.removed.passed(c, g.Topic, 1))
	}
	return gaps
}
