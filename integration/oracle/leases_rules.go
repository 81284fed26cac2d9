package oracle

import (
	"slices"
	"time"
)

// violation says what is wrong with one event, whose leases are in the order of their attempts.
func (l *Leases) violation(d *delivery) string {
	for i, a := range d.leases {
		if a.Attempt < 1 || a.Attempt > l.MaxAttempts {
			return "has an attempt outside 1 to max_attempts"
		}
		for _, s := range a.settlements {
			if what := l.wrongResponse(d, a, s, d.leases[i+1:]); what != "" {
				return what
			}
		}
		for _, b := range d.leases[i+1:] {
			switch {
			case b.Ended.Before(a.Began), b.Attempt == a.Attempt && !a.sentBy(b.Ended, Release):
				return "has attempts that do not rise"
			case b.Ended.Add(l.Slack).Before(a.heldUntil()):
				return "had two live leases, or returned before its delay"
			}
		}
	}
	return ""
}

// wrongResponse judges the response to a request with the receipt of lease a.
func (l *Leases) wrongResponse(d *delivery, a *Lease, s Settlement, later []*Lease) string {
	live := !l.Lossy && s.Ended.Add(l.Slack).Before(a.expiry()) && !a.sentBy(s.Ended, Nack, Release, Bury)
	switch {
	case s.Outcome == Refused && live:
		return "lost a live lease"
	case s.Outcome != Stored:
		return ""
	case s.Verb == Extend && slices.ContainsFunc(later, func(b *Lease) bool { return b.Ended.Before(s.Began) }):
		return "was extended with a stale receipt"
	case s.Verb != Ack:
		return ""
	case slices.ContainsFunc(d.leases, func(b *Lease) bool { return b.Began.After(s.Ended) }):
		return "returned after its acknowledgement"
	case live && d.dead && !slices.ContainsFunc(d.leases, (*Lease).mayBeHalfBuried) && !l.mayBeRevived(a):
		return "was dead-lettered although it was acknowledged in time"
	case len(later) > 0 && !d.dead && !l.Lossy && !later[len(later)-1].sentBy(s.Ended, Ack):
		return "was acknowledged with a stale receipt, or returned after its acknowledgement"
	}
	return ""
}

// mayBeRevived reports whether the lease of a last attempt may have expired before an extension. A leader can then store
// the dead letter and fail before it finishes the event, so that the next one accepts the extension.
func (l *Leases) mayBeRevived(a *Lease) bool {
	from := a.Began
	for _, s := range a.settlements {
		if s.Verb != Extend || s.Outcome != Stored {
			continue
		}
		if !s.Ended.Add(l.Slack).Before(from.Add(a.Duration)) {
			return a.Attempt == l.MaxAttempts
		}
		from = s.Began
	}
	return false
}

// finishedBefore reports whether an event can have been finished when a later one of its topic was leased.
func (l *Leases) finishedBefore(d *delivery, next *Lease) bool {
	if slices.ContainsFunc(d.leases, func(a *Lease) bool { return a.Began.After(next.Ended) }) {
		return false
	}
	if l.Lossy || len(d.leases) == 0 {
		return l.Lossy || d.dead
	}
	last := d.leases[len(d.leases)-1]
	return last.sentBy(next.Ended, Ack, Bury) || d.dead && (last.sentBy(next.Ended, Nack, Release) || !next.Ended.Add(l.Slack).Before(last.expiry()))
}

// expiry returns the earliest time at which the lease can have expired.
func (a *Lease) expiry() time.Time {
	from := a.Began
	for _, s := range a.settlements {
		if s.Verb == Extend && s.Outcome == Stored {
			from = s.Began
		}
	}
	return from.Add(a.Duration)
}

// heldUntil returns the earliest time at which expiry or a nack can have freed the event.
func (a *Lease) heldUntil() time.Time {
	until := a.expiry()
	for _, s := range a.settlements {
		if at := s.Began.Add(s.Delay); (s.Verb == Nack || s.Verb == Release) && at.Before(until) {
			until = at
		}
	}
	return until
}

// sentBy reports whether the worker had sent one of the verbs by a time.
func (a *Lease) sentBy(at time.Time, verbs ...Verb) bool {
	return slices.ContainsFunc(a.settlements, func(s Settlement) bool { return slices.Contains(verbs, s.Verb) && !s.Began.After(at) })
}

// mayBeAcked reports whether an acknowledgement succeeded, or the last request was one that was not refused. After a replay,
// the repetition of a successful one is refused.
func (a *Lease) mayBeAcked() bool {
	if !a.Copy && slices.ContainsFunc(a.settlements, func(s Settlement) bool { return s.Verb == Ack && s.Outcome == Stored }) {
		return true
	}
	n := len(a.settlements)
	return n > 0 && a.settlements[n-1].Verb == Ack && a.settlements[n-1].Outcome != Refused
}

// mayBeHalfBuried reports whether a nack as dead may have stored the dead letter without finishing the event. Those are
// two entries, and a leader can fail between them.
func (a *Lease) mayBeHalfBuried() bool {
	ended := func(outcome Outcome) bool {
		return slices.ContainsFunc(a.settlements, func(s Settlement) bool { return s.Verb == Bury && s.Outcome == outcome })
	}
	return ended(Unknown) && !ended(Stored)
}
