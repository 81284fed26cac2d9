package webhook

import (
	"math/rand/v2"
	"slices"
	"time"
)

// probing offers one waiting event at a time early while backoffs crowd a reader, to learn that its workers have
// recovered. None of it is replicated, so a new leader takes every wait for an explicit delay.
type probing struct {
	item   *item // ready or leased; nil: none
	resume int64 // the end of its backoff
	next   int64 // of the next probe; 0: none is planned
}

// backOff has a failed event wait for the backoff.
func (n *reader) backOff(it *item, now int64) {
	n.awaitBackoff(it, now+jitter(delay(it.attempts)).Milliseconds(), now)
}

func (n *reader) awaitBackoff(it *item, until, now int64) {
	n.postpone(it, until, now)
	it.backoff = true
	n.planProbe(now)
}

// planProbe has lapse called for the next probe, if one is needed.
func (n *reader) planProbe(now int64) {
	p := &n.leases.probe
	if p.next == 0 && p.item == nil && n.share.crowded() {
		p.next = now + probePeriod.Milliseconds()
	}
	if p.next != 0 {
		n.lapseAt(p.next)
	}
}

// startProbe makes a random event ready if a probe is due. It spares last attempts, which a handler may report as final.
func (n *reader) startProbe(now int64) {
	p := &n.leases.probe
	if p.next > now {
		n.lapseAt(p.next)
	}
	if p.next == 0 || p.next > now {
		return
	}
	p.next = 0
	candidates := slices.DeleteFunc(slices.Clone(n.waiting), func(it *item) bool {
		return !it.backoff || it.attempts+1 >= n.endpoint.hook.Spec.MaxAttempts
	})
	if len(candidates) > 0 && n.share.crowded() {
		p.item = candidates[rand.N(len(candidates))]
		p.resume = p.item.next
		n.unqueue(p.item)
		n.ready = append(n.ready, p.item)
	}
}

// countFailure counts the attempt of an event whose lease has ended, unless it was a probe. It returns the end of a
// probe's backoff, and otherwise 0.
func (n *reader) countFailure(it *item, now int64) (resume int64) {
	if n.leases.probe.item != it {
		it.attempts++
		return 0
	}
	it.tries--
	it.first |= tokenReturned
	n.endProbe(it, now)
	return n.leases.probe.resume
}

// endProbe plans the next probe if the event was one.
func (n *reader) endProbe(it *item, now int64) {
	if n.leases != nil && n.leases.probe.item == it {
		n.leases.probe.item = nil
		n.planProbe(now)
	}
}

// fail queues a nacked event for after a delay, or the backoff if that is negative. It returns false if the event is spent.
func (n *reader) fail(it *item, wait time.Duration, now int64) (queued bool) {
	switch resume := n.countFailure(it, now); {
	case n.spent(it):
		return false
	case wait >= 0:
		n.postpone(it, now+wait.Milliseconds(), now)
	case resume != 0:
		n.awaitBackoff(it, resume, now)
	default:
		n.backOff(it, now)
	}
	return true
}

// expire ends a lease that is over. The event is free at once the first time. Afterwards it waits for the backoff,
// whose jitter separates an event that kills its worker from those that were leased with it.
func (n *reader) expire(it *item, now int64) {
	n.unhold(it)
	if it.lastError = errorExpired; it.worker != "" {
		it.lastError += ": the lease of " + it.worker + " expired"
	}
	if resume := n.countFailure(it, now); resume != 0 && !n.spent(it) {
		n.awaitBackoff(it, resume, now)
	} else if it.expiries++; it.expiries > 1 && !n.spent(it) {
		n.backOff(it, now)
	} else {
		n.postpone(it, it.next, now)
	}
}

// hasten makes the waiting events that match ready, and returns their number. Spent ones await their dead letter.
func (n *reader) hasten(match func(*item) bool) (count int) {
	waiting := n.waiting
	n.waiting = nil
	for _, it := range waiting {
		if n.spent(it) || !match(it) {
			n.waiting = append(n.waiting, it)
		} else {
			n.postpone(it, 0, 0)
			count++
		}
	}
	return count
}
