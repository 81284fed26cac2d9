package progress

import (
	"slices"
	"time"
)

// ErrorExpired begins the last error of an event whose lease has expired.
const ErrorExpired = "no worker acknowledged the event"

// Backoff returns the wait after a number of failed attempts, without jitter.
func Backoff(attempts int) time.Duration {
	d := firstDelay
	for i := 1; i < attempts && d < maxDelay; i++ {
		d *= delayFactor
	}
	return min(d, maxDelay)
}

// probe offers one waiting event at a time early while backoffs crowd a reader, to learn that its workers have recovered.
type probe struct {
	item   *Item // ready or leased; nil: none
	resume int64 // the end of its backoff
	next   int64 // of the next probe; 0: none is planned
}

// Nack ends a lease as a failed attempt, and queues the event for after a delay, or the backoff if that is negative. If
// the event is spent, it returns false and leaves it in no queue.
func (r *Reader) Nack(it *Item, delay time.Duration, now int64) (queued bool) {
	r.giveBack(it)
	switch resume := r.countFailure(it, now); {
	case r.Spent(it):
		return false
	case delay >= 0:
		r.Postpone(it, now+delay.Milliseconds(), now)
	case resume != 0:
		r.awaitBackoff(it, resume, now)
	default:
		r.backOff(it, now)
	}
	return true
}

// Hasten makes the waiting events that match ready, and returns their number. Spent ones await their dead letter.
func (r *Reader) Hasten(match func(*Item) bool) (count int) {
	waiting := r.Waiting
	r.Waiting = nil
	for _, it := range waiting {
		if r.Spent(it) || !match(it) {
			r.Waiting = append(r.Waiting, it)
		} else {
			r.Postpone(it, 0, 0)
			count++
		}
	}
	return count
}

// expire ends a lease that is over. The event is free at once the first time. Afterwards it waits for the backoff,
// whose jitter separates an event that kills its worker from those that were leased with it.
func (r *Reader) expire(it *Item, now int64) {
	r.unhold(it)
	if it.LastError = ErrorExpired; it.Worker != "" {
		it.LastError += ": the lease of " + it.Worker + " expired"
	}
	if resume := r.countFailure(it, now); resume != 0 && !r.Spent(it) {
		r.awaitBackoff(it, resume, now)
	} else if it.expiries++; it.expiries > 1 && !r.Spent(it) {
		r.backOff(it, now)
	} else {
		r.Postpone(it, it.Next, now)
	}
}

// backOff has a failed event wait for 0.8 to 1.2 times the backoff.
func (r *Reader) backOff(it *Item, now int64) {
	ms := Backoff(it.Attempts).Milliseconds()
	r.awaitBackoff(it, now+ms*4/5+r.random.Int64N(ms*2/5+1), now)
}

func (r *Reader) awaitBackoff(it *Item, until, now int64) {
	r.Postpone(it, until, now)
	it.Backoff = true
	r.planProbe(now)
}

// planProbe has Lapse called for the next probe, if one is needed.
func (r *Reader) planProbe(now int64) {
	p := &r.probe
	if p.next == 0 && p.item == nil && r.share.crowded() {
		p.next = now + ProbePeriod.Milliseconds()
	}
	if p.next != 0 {
		r.lapseAt(p.next)
	}
}

// startProbe makes a random event ready if a probe is due. It spares last attempts, which a handler may report as final.
func (r *Reader) startProbe(now int64) {
	p := &r.probe
	if p.next > now {
		r.lapseAt(p.next)
	}
	if p.next == 0 || p.next > now {
		return
	}
	p.next = 0
	most := r.Owner.Settings().MaxAttempts
	candidates := slices.DeleteFunc(slices.Clone(r.Waiting), func(it *Item) bool { return !it.Backoff || it.Attempts+1 >= most })
	if len(candidates) > 0 && r.share.crowded() {
		p.item = candidates[r.random.IntN(len(candidates))]
		p.resume = p.item.Next
		r.Unqueue(p.item)
		r.Ready = append(r.Ready, p.item)
	}
}

// countFailure counts the attempt of an event whose lease has ended, unless it was a probe. It returns the end of a
// probe's backoff, and otherwise 0.
func (r *Reader) countFailure(it *Item, now int64) (resume int64) {
	if r.probe.item != it {
		it.Attempts++
		return 0
	}
	it.Tries--
	it.First |= tokenReturned
	r.endProbe(it, now)
	return r.probe.resume
}

// endProbe plans the next probe if the event was one.
func (r *Reader) endProbe(it *Item, now int64) {
	if r.probe.item == it {
		r.probe.item = nil
		r.planProbe(now)
	}
}
