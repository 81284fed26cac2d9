package replica

import "time"

// unerased has the time at which this node learned of the oldest removal in each stage of erasure, or the zero time.
type unerased struct {
	scheduled time.Time // it awaits its delay
	ready     time.Time // it awaits a pass
	inPass    time.Time
	inLog     [2]logErasure // the oldest, and all later ones together
}

// logErasure is a request to erase the log.
type logErasure struct{ oldest, requested time.Time }

// earlier returns the earlier of two times that are not zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// schedule notes a removal that needs a pass.
func (u *unerased) schedule(at time.Time) { u.scheduled = earlier(u.scheduled, at) }

// makeReady hands the scheduled removals to the next pass.
func (u *unerased) makeReady() { u.scheduled, u.ready = time.Time{}, earlier(u.ready, u.scheduled) }

// beginPass hands the ready removals to a pass.
func (u *unerased) beginPass() { u.ready, u.inPass = time.Time{}, u.ready }

// endPass hands the removals of a pass to the log, which was asked to erase itself before now.
func (u *unerased) endPass(now time.Time) {
	if u.inPass.IsZero() {
		return
	}
	last := &u.inLog[0]
	if !last.oldest.IsZero() {
		last = &u.inLog[1]
	}
	*last = logErasure{earlier(last.oldest, u.inPass), now}
	u.inPass = time.Time{}
}

// leaveLog forgets the removals whose erasure was requested before a time.
func (u *unerased) leaveLog(erased time.Time) {
	for !u.inLog[0].oldest.IsZero() && u.inLog[0].requested.Before(erased) {
		u.inLog = [2]logErasure{u.inLog[1]}
	}
}

// OldestUnerased returns for how long the oldest deletion or erasure has waited to leave this replica's files, 0 if none waits.
func (p *Replica) OldestUnerased() time.Duration {
	p.mu.RLock()
	defer p.mu.RUnlock()
	u := &p.erasure.unerased
	oldest := u.scheduled
	for _, at := range []time.Time{u.ready, u.inPass, u.inLog[0].oldest, u.inLog[1].oldest} {
		oldest = earlier(oldest, at)
	}
	if oldest.IsZero() || !p.erasure.enabled {
		return 0
	}
	return time.Since(oldest)
}
