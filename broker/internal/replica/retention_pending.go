package replica

import (
	"runtime"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/segment"
	"github.com/pushd/pushd/broker/topics"
)

const (
	enforceChunk = 256 // topics to which changed policies are applied under one lock
	maxPending   = 32  // enforcements in progress, beyond which Apply works on the oldest
)

// enforcement applies a list of policies to topics as they were at one point of the log. Apply does only the first
// chunk. The result does not depend on when the rest is done: a topic catches up before it stores an event, and
// enforcements commute, since each one only raises the topic's first offset to a value that the log determines.
type enforcement struct {
	rules    rules
	position uint64
	stamp    stamper
	incoming bool     // the policies begin to apply at this point; otherwise they have applied before
	prefixes []string // of the topics that are left
	from     string   // the name to continue at in the first prefix
}

// schedule enforces policies on the topics with the given prefixes. p.mu is held for writing, and released at times.
func (r *replicaPolicies) schedule(rules rules, prefixes []string, incoming bool) {
	e := &enforcement{rules: rules, position: r.p.position, stamp: r.p.stamper(r.p.now().UnixNano()), incoming: incoming, prefixes: prefixes}
	if !e.step(r.p, r.pending) {
		r.pending = append(r.pending, e)
	}
	for len(r.pending) > maxPending {
		r.advance()
	}
}

// finish completes the enforcements and trims that are pending. A snapshot does not store them, so it must follow this call.
func (r *replicaPolicies) finish() {
	r.p.mu.Lock()
	defer r.p.mu.Unlock()
	if n := len(r.pending); n > 0 {
		for last := r.pending[n-1]; slices.Contains(r.pending, last); {
			r.advance()
		}
	}
	r.finishTrims()
}

// advance does a chunk of the oldest enforcement. p.mu is held for writing, and released once.
func (r *replicaPolicies) advance() {
	if r.pending[0].step(r.p, nil) {
		r.pending = slices.Delete(r.pending, 0, 1)
	}
	r.p.yieldLock()
}

// yieldLock lets waiting publishers and subscribers go first. p.mu is held for writing.
func (p *Replica) yieldLock() {
	p.mu.Unlock()
	runtime.Gosched()
	p.mu.Lock()
}

// catchUp applies the pending enforcements to one topic. p.mu is held for writing.
func (r *replicaPolicies) catchUp(t *topics.Topic) {
	for _, e := range r.pending {
		e.apply(r.p, t)
	}
}

// step enforces the policies on about one chunk of topics, and reports whether none are left. Earlier
// enforcements go first, because the first one to remove an event stamps it.
func (e *enforcement) step(p *Replica, earlier []*enforcement) (done bool) {
	for left := enforceChunk; len(e.prefixes) > 0; left-- {
		e.from = p.topics.EachRetaining(e.prefixes[0], e.from, max(0, left), func(t *topics.Topic) {
			left--
			for _, other := range earlier {
				other.apply(p, t)
			}
			e.apply(p, t)
		})
		if e.from != "" {
			return false
		}
		e.prefixes = e.prefixes[1:]
	}
	return true
}

func (e *enforcement) apply(p *Replica, t *topics.Topic) {
	if t.LastPosition <= e.position { // a topic with later events has caught up
		limits := e.rules.limitsOf(t)
		p.enforceLimits(t, &limits, e.stamp, e.incoming)
	}
}

// enforceLimits removes the events of a topic that limits do not keep at a stamper's point. p.mu is held for writing.
func (p *Replica) enforceLimits(t *topics.Topic, limits *catalog.Limits, stamp stamper, incoming bool) {
	if !t.Exists() || t.Events() == 0 {
		return
	}
	cutoff := stamp.logTime - int64(limits.Age)
	if s, i, ok := p.findRecord(max(t.Epoch, t.RemovedUpTo)); ok && s.Time(i) >= cutoff && !exceeds(t, limits, 0, 0) {
		return // no retained event is older than this one
	}
	p.walkRetained(t, 0, t.LastPosition, func(s *segment.Segment, i int, t *topics.Topic) bool {
		removed := s.Time(i) < cutoff || exceeds(t, limits, 0, 0)
		if removed && incoming {
			p.removeOldest(t, s.Span(i), stamp.entry())
		} else if removed {
			p.removeOldest(t, s.Span(i), stamp.expiry(s.Time(i)+int64(limits.Age)))
		}
		return removed
	})
}
