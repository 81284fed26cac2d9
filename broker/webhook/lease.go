package webhook

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/consumer"
	"github.com/pushd/pushd/protocol"
)

// Limits of consumers.
const (
	maxLeases       = 1024 // per reader; leases, retries and read-ahead together are at most consumer.MaxOpenEvents
	pullReadAhead   = 256
	maxTakeRounds   = 16                    // batches that one call reads in search of the consumer's types
	maxCatchUps     = 4                     // batches of new events that a peek offers itself
	minPatched      = 64                    // changes between two whole states
	maxWakeTries    = 30                    // askTimeout apart, which outlasts any waiting pull
	wakeTurn        = 20 * time.Millisecond // for which a woken node has the events to itself
	leasedElsewhere = time.Second           // delay of an event that another reader of the consumer has leased
	unpulledAfter   = 30 * time.Second      // without a pull, after which a backlog counts as unattended
	hungLeases      = 2                     // an attempt looks hung once it has lasted for so many leases,
	hungAfter       = time.Minute           // and at least this long
	failingAttempts = 3                     // after which an event is reported as failing
	maxWarnings     = 5                     // consumers that a node names in the cluster's health
	maxMeasured     = 1000                  // consumers with metrics of their own
	measurePeriod   = 2 * time.Second       // between updates of the metrics of backlogs
	probePeriod     = 3 * time.Second       // between events that are offered early while backoffs fill a reader
)

// leases is the part of a reader that only consumers have. An open event is ready, waiting, leased, or sending while
// it is read or dead-lettered. Of a leased item, first is the token and next the end of the lease.
type leases struct {
	held int
	due  int64 // no lease ends and no retry is due before this time; 0: none is pending

	probe     probing
	filtering bool // see leadership.startFiltering

	gaps []protocol.Gap // that the next pull reports
	told []protocol.Gap // in a pull whose leases are being replicated

	delivered bool // that pull has returned, and told waits for the events of the reader's gaps

	touched        map[uint64]struct{} // positions that changed since the last state; nil: the next state is whole
	patched        int                 // changes since the last whole state
	commit, saving *commit             // of the next entry, and of the one in flight
}

// pending reports whether a gap or a response is outstanding. s may be nil.
func (s *leases) pending() bool { return s != nil && (len(s.gaps)+len(s.told) > 0 || s.commit != nil) }

// hasGapsToTell reports whether a take would report gaps. One take at a time does.
func (s *leases) hasGapsToTell() bool { return len(s.gaps) > 0 && s.told == nil }

// tokenReturned marks the token of a lease that its worker has given back, so that it cannot be extended.
const tokenReturned = 1

// restoreLease continues a lease or a delay of the previous leader, whose clock may have been wrong.
func (n *reader) restoreLease(it *item, next int64, now time.Time) {
	if it.tries == 0 {
		return
	}
	n.ready = n.ready[:len(n.ready)-1]
	if next = min(next, now.Add(protocol.MaxLease).UnixMilli()); it.tries > it.attempts {
		n.hold(it, next)
		it.noteLeased(now, max(leaseOf(n.endpoint.hook), time.UnixMilli(next).Sub(now)))
	} else {
		n.postpone(it, next, now.UnixMilli())
	}
}

// leasable returns how many events a pull can get now. Gaps count as one.
func (n *reader) leasable() int {
	if !n.serving() {
		return 0
	}
	events := max(min(n.readyEvents(), maxLeases-n.leases.held), 0)
	if n.leases.hasGapsToTell() {
		return max(events, 1)
	}
	return events
}

// touch notes that an event has to be in the next state.
func (n *reader) touch(it *item) {
	if n.leases != nil && n.leases.touched != nil {
		n.leases.touched[it.position] = struct{}{}
	}
}

// hold begins or extends the lease of an event that is in no queue.
func (n *reader) hold(it *item, until int64) {
	if !it.leased {
		n.leases.held++
	}
	it.leased, it.next = true, until
	n.touch(it)
	n.lapseAt(until)
}

// unhold ends a lease whose event is not finished.
func (n *reader) unhold(it *item) {
	n.leases.held--
	it.leased = false
	n.salvage(it)
}

// salvage dead-letters an event that retention removed while it was leased or being read.
func (n *reader) salvage(it *item) {
	if it.removed && it.dead == nil {
		it.removed = false
		n.lead.expirer.queue(n, broker.Place{Position: it.position, Topic: it.topic})
	}
}

// putBack queues an event that was read for a pull, but not leased.
func (n *reader) putBack(it *item, next int64) {
	n.salvage(it)
	n.postpone(it, next, 0)
}

// revive undoes the expiry of a lease whose event has not been leased again.
func (n *reader) revive(it *item) {
	if !it.leased {
		n.unqueue(it)
		it.attempts--
		it.expiries = max(it.expiries-1, 0)
		n.hold(it, it.next)
	}
}

// giveBack ends a lease as if it had never begun.
func (n *reader) giveBack(it *item) {
	n.revive(it)
	n.unhold(it)
	it.tries--
	it.first |= tokenReturned
	n.postpone(it, 0, 0)
}

// restart gives a waiting event a full series of attempts, beginning now.
func (n *reader) restart(it *item) {
	n.unqueue(it)
	it.attempts, it.tries = 0, 0
	it.first |= tokenReturned
	n.postpone(it, 0, 0)
}

// spent reports whether an event has had its last attempt, or was dead-lettered during its latest.
func (n *reader) spent(it *item) bool {
	return it.dead != nil || it.attempts >= n.endpoint.hook.Spec.MaxAttempts
}

// postpone queues an event for a time. Once due, it comes before newer events, or is dead-lettered if it is spent.
func (n *reader) postpone(it *item, next, now int64) {
	it.next, it.backoff = next, false
	if n.touch(it); it.attempts > 0 {
		n.noteFailed(it)
	}
	if next > now || n.spent(it) {
		n.waiting = append(n.waiting, it)
		n.lapseAt(max(next, 1))
		return
	}
	i := slices.IndexFunc(n.ready, func(other *item) bool { return other.position > it.position })
	if i < 0 {
		i = len(n.ready)
	}
	n.ready = slices.Insert(n.ready, i, it)
}

// lapseAt has lapse called at a time, or earlier.
func (n *reader) lapseAt(at int64) {
	n.leases.due = min(cmp.Or(n.leases.due, at), at)
	n.lead.due = min(cmp.Or(n.lead.due, at), at)
}

// lapse ends the leases and delays that are over. The caller has to dead-letter the spent events.
func (n *reader) lapse(now int64) (expired int, spent []*item) {
	for _, it := range n.open {
		if it.leased && it.next <= now {
			n.expire(it, now)
			expired++
		}
	}
	waiting := n.waiting
	n.leases.due, n.waiting = 0, nil
	for _, it := range n.open {
		if it.leased {
			n.lapseAt(it.next)
		}
	}
	for _, it := range waiting {
		switch {
		case it.next > now:
			n.waiting = append(n.waiting, it)
			n.lapseAt(it.next)
		case n.spent(it):
			it.sending = true
			n.touch(it)
			spent = append(spent, it)
		default:
			n.postpone(it, it.next, now)
		}
	}
	n.startProbe(now)
	return expired, spent
}

// beginSave returns what the next entry replicates. Of a consumer that is only the changes, until they add up to the
// size of the whole state. The cost of an event thus does not depend on the number of leases.
func (n *reader) beginSave() (state consumer.State) {
	s := n.leases
	if s == nil {
		return n.state()
	}
	s.patched += 1 + len(s.touched) + len(s.gaps) + len(s.told)
	if s.touched != nil && s.patched < max(len(n.open), minPatched) {
		state = n.stateOf(maps.Keys(s.touched))
		state.Partial = true
	} else {
		s.patched, state = 0, n.state()
	}
	s.touched, s.saving, s.commit = map[uint64]struct{}{}, s.commit, nil
	return state
}
