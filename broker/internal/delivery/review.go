package delivery

import (
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// A wait ends with the event that it waits for. Otherwise only the next attempt, hours later, would notice that the event
// is erased, deleted, dropped or excluded, and until then it would hold up its topic without being listed.

// startReview visits the readers that may have unfinished events, once per reviewPeriod. Each rests in proportion to its
// own waiting events, which bounds the node's work and lets no reader delay another's review for long. d.mu is held.
func (l *leadership) startReview(now time.Time) {
	if l.reviewing || now.Before(l.nextReview) || !l.open() {
		return
	}
	l.nextReview = now.Add(reviewPeriod)
	var due []*reader
	for n := range l.active {
		l.d.useRoom(n)
		if len(n.Open) > n.Held+n.inFlight && !now.Before(n.nextReview) {
			n.nextReview = now.Add(time.Duration(len(n.Waiting)*l.d.budget.Busy()) * reviewPerEvent)
			due = append(due, n)
		}
	}
	if l.reviewing = len(due) > 0; !l.reviewing {
		return
	}
	l.d.spawn(func() {
		for _, n := range due {
			l.d.review(n)
		}
		l.d.mu.Lock()
		defer l.d.mu.Unlock()
		l.reviewing = false
	})
}

// review finishes a reader's attempted events that would get no further attempt. They stay queued while they are looked
// up, so the others keep their delay and their turn.
func (d *Dispatcher) review(n *reader) {
	d.mu.Lock()
	to := n.endpoint.target
	waiting, unchecked := n.awaitingAttempt()
	d.mu.Unlock()
	suspects := append(n.lead.replica().GoneAmong(waiting), unchecked...)
	if len(suspects) == 0 {
		return
	}
	over := map[uint64]*broker.Record{} // nil if the event is lost
	for _, position := range suspects {
		record, err := d.broker.RecordAt(n.lead.partition, position)
		switch {
		case err != nil: // its attempt reports that
		case record == nil:
			over[position] = nil
		case !to.wants(n.original(record)):
			over[position] = &broker.Record{Position: position, Event: protocol.Event{Offset: record.Offset}}
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !n.serving() || n.endpoint.target != to {
		return
	}
	for _, position := range unchecked {
		_, isOver := over[position]
		if it := n.Open[position]; it != nil && !isOver {
			it.WantedBy = to
		}
	}
	d.finishQueued(n, over)
}

// awaitingAttempt returns the positions of the queued events that have been attempted, and of those among them that a
// changed registration may exclude. That takes a read, which a parallel webhook saves, since they hold up nothing there.
func (n *reader) awaitingAttempt() (waiting, unchecked []uint64) {
	mayExclude := n.endpoint.hook.Revision > 1 && (n.Leasing || n.Ordered)
	for _, queue := range [][]*item{n.Ready, n.Waiting} {
		for _, it := range queue {
			switch {
			case it.Tries == 0:
			case mayExclude && it.WantedBy != n.endpoint.target:
				unchecked = append(unchecked, it.Position)
			default:
				waiting = append(waiting, it.Position)
			}
		}
	}
	return waiting, unchecked
}

// finishQueued finishes the queued events among some records, by position. d.mu is held.
func (d *Dispatcher) finishQueued(n *reader, records map[uint64]*broker.Record) {
	n.lead.expirer.noteRemovals() // a dropped event gets its dead letter
	for _, it := range slices.Concat(n.Ready, n.Waiting) {
		record, found := records[it.Position]
		if !found {
			continue
		}
		if n.excluded != nil && record != nil {
			n.excluded.finished++
		}
		n.Unqueue(it)
		d.finishItem(n, it, record)
	}
	d.enqueue(n.endpoint)
	d.pump()
}

// wasRemoved reports whether an event has been erased or deleted since it was read. An erased end is still delivered.
func (n *reader) wasRemoved(read *broker.Record) bool {
	erased, deleted := n.lead.replica().RemovalOf(read.Topic, read.Epoch, read.Offset)
	return deleted || erased && !read.End
}
