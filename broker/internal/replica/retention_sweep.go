package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/segment"
	"github.com/pushd/pushd/broker/topics"
)

// sweep applies the catalog's policies to a replica whose log has none. It notes the end of the log, confirms the
// catalog, and trims as of the noted position and time. A policy that the confirmed catalog lacks was acknowledged after
// all those events were stored, so no event is ever judged by a limit that had been raised before it.
func (r *replicaPolicies) sweep(ctx context.Context, view *catalog.View) {
	p := r.p
	p.mu.RLock()
	horizon, logTime := p.position, p.time
	due := !p.aging.begun || len(r.oversized) > 0 || p.aging.due < p.time || r.confirmed.PoliciesID() != p.catalog().PoliciesID()
	p.mu.RUnlock()
	if !due || horizon == 0 || !r.isSwept() || view.Confirm(ctx) != nil {
		return
	}
	r.trimming.Lock()
	defer r.trimming.Unlock()
	p.mu.Lock()
	if r.isLogged() { // since the check above
		p.mu.Unlock()
		return
	}
	r.confirmed, r.horizon = p.catalog(), horizon
	slots := slices.Collect(maps.Keys(r.oversized))
	clear(r.oversized)
	p.mu.Unlock()
	now := p.now()
	for _, slot := range slots {
		p.update(paced, func() bool {
			if t := p.topics.At(slot); t != nil {
				p.trimTopic(t, 0, now.UnixNano())
			}
			return false
		})
	}
	r.trimLocked(now, time.Unix(0, logTime))
	p.mu.Lock()
	defer p.mu.Unlock()
	r.horizon = 0
}

// trim applies changed policies and expiry, unless retention is held. It reports false if other policies or another
// state have cut it short.
func (r *replicaPolicies) trim(now, logTime time.Time) (complete bool) {
	r.trimming.Lock()
	defer r.trimming.Unlock()
	r.p.mu.Lock()
	logged, since := r.logged.Load(), topics.SinceAfter(r.p.momentAt(min(logTime.UnixNano(), r.p.time)))
	r.inPass = true
	r.p.mu.Unlock()
	if r.finish(context.Background(), paced); !r.held() {
		r.trimLocked(now, logTime)
	}
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	if r.inPass, complete = false, logged == r.logged.Load(); complete {
		r.settled = since
	}
	return complete
}

func (r *replicaPolicies) trimLocked(now, logTime time.Time) {
	r.p.trimChanged(now.UnixNano())
	for age := range r.p.dueAges(logTime) {
		r.p.update(paced, func() bool { return r.p.trimAge(age, logTime.UnixNano(), now.UnixNano()) })
	}
}

// unconfirmed returns how much of an oversized topic must not count against its limits while retention is held: the
// events after a sweep's horizon, or all of them outside a sweep. It leaves those to the next sweep. p.mu is held for
// writing.
func (r *replicaPolicies) unconfirmed(t *topics.Topic, inApply bool) (events, bytes uint64) {
	if inApply || r.horizon == 0 {
		events, bytes = t.Events(), t.Bytes
	} else {
		r.p.eachOf(t, max(r.horizon, t.RetainedAfter()), func(s *segment.Segment, i int) bool {
			events, bytes = events+1, bytes+uint64(s.Span(i).Size())
			return true
		})
	}
	if events > 0 {
		r.oversized[t.Slot] = struct{}{}
	}
	return events, bytes
}
