// Package clock keeps a node's copy of the cluster's time, which stamps and expires events.
//
// A [Clock] advances with the monotonic clock, so it does not follow a step of the machine's wall clock. It does
// count the time for which the machine was suspended.
//
// The caller collects a [Reading] from each node, itself included, and passes them to [Clock.Settle] until the time is
// [Known], and to [Clock.Follow] from then on. Both ignore edge nodes, many of which may share one host's clock. The
// package does no I/O, and any goroutine may use a Clock.
package clock

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Tolerance is the largest difference between clocks that agree.
	Tolerance = 5 * time.Second
	// AgreementWait is how long a starting node waits for a majority of clocks to agree.
	AgreementWait = 30 * time.Second

	slack = time.Second // a correction up to this applies immediately
)

// State says how far a node can trust its time. The values are sent to peers.
type State uint8

const (
	// Unknown is the state of a starting node: its time is only its own wall clock.
	Unknown State = iota
	// Provisional is the time of a node that has waited in vain. The node uses it, but other nodes do not take it over,
	// because it may come from one wrong clock.
	Provisional
	// Known is the cluster's time.
	Known
)

// Clock is the cluster's time on one node.
type Clock struct {
	machine  Machine
	began    time.Time    // the monotonic clock's zero
	zero     atomic.Int64 // the cluster's time then, in nanoseconds since 1970
	wallZero atomic.Int64 // the same by the wall clock, as of its last jump
	state    atomic.Uint32

	mu         sync.Mutex // serializes corrections, and guards what follows
	waiting    time.Time  // since when the node has been a member of a cluster
	disputed   time.Time  // since when it has reached a majority whose clocks disagree; zero: it does not
	basis      int        // how many clocks the provisional time comes from
	inherited  bool       // the time was taken over from another node
	step       step
	uptimeZero time.Duration // the machine's uptime at began, plus the suspensions since
	resumed    time.Time     // when the last suspension was noticed
}

// New returns a clock that starts at the machine's wall clock.
func New(m Machine) *Clock {
	c := &Clock{machine: m, began: time.Now()}
	c.zero.Store(m.Wall().UnixNano())
	c.wallZero.Store(c.zero.Load())
	if m.Uptime != nil {
		c.uptimeZero = m.Uptime()
	}
	return c
}

// Now returns the cluster's time, or the best guess at it.
func (c *Clock) Now() time.Time {
	c.noticeSuspension()
	return c.now()
}

func (c *Clock) now() time.Time { return time.Unix(0, c.zero.Load()).Add(time.Since(c.began)) }

// State says how far [Clock.Now] can be trusted. Call it first: a correction precedes the change of state.
func (c *Clock) State() State { return State(c.state.Load()) }

// Settle tries to learn the cluster's time. storageNodes is how many the cluster has, reachable or not, and 0 while this
// node does not know.
func (c *Clock) Settle(readings []Reading, storageNodes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if readings = c.counting(readings); c.State() == Known || len(readings) == 0 {
		return
	}
	if i := slices.IndexFunc(readings, func(r Reading) bool { return r.State == Known }); i >= 0 {
		c.inherited = true
		c.set(c.ahead(readings[i].Time, readings[i].At), Known)
		return
	}
	if storageNodes == 0 {
		return
	}
	offsets := c.offsets(readings)
	if agreed := largestAgreement(offsets); len(agreed) > storageNodes/2 {
		c.set(agreed[len(agreed)/2], Known)
		return
	}
	c.fallBack(offsets, len(offsets) > storageNodes/2)
}

// counting returns the readings of storage nodes, except those that a suspension has outdated. c.mu is held.
func (c *Clock) counting(readings []Reading) []Reading {
	return slices.DeleteFunc(slices.Clone(readings), func(r Reading) bool { return !r.Storage || r.At.Before(c.resumed) })
}

// fallBack takes the median, or the later of two, once the node has waited for agreement. That is the cluster's time
// only if a majority has waited: a node that was alone for long must not impose its clock on those that start later.
func (c *Clock) fallBack(offsets []time.Duration, majority bool) {
	now := time.Now()
	if c.waiting.IsZero() {
		c.waiting = now
	}
	if !majority {
		c.disputed = time.Time{}
	} else if c.disputed.IsZero() {
		c.disputed = now
	}
	switch median := offsets[len(offsets)/2]; {
	case majority && now.Sub(c.disputed) >= AgreementWait:
		c.set(median, Known)
	case now.Sub(c.waiting) >= AgreementWait && len(offsets) > c.basis: // only a further clock moves it, not a step of one
		c.basis = len(offsets)
		c.set(median, Provisional)
	}
}

// Follow moves a known time to the median of the wall clocks; of two, to the nearer one. A single clock moves it only
// if the cluster has no other storage node.
func (c *Clock) Follow(readings []Reading, storageNodes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if readings = c.counting(readings); len(readings) == 0 || len(readings) == 1 && storageNodes != 1 {
		return
	}
	offsets := c.offsets(readings)
	by := offsets[len(offsets)/2]
	if low := offsets[(len(offsets)-1)/2]; low.Abs() < by.Abs() {
		by = low
	}
	// A node that is there already has seen the correction persist. Following it keeps the nodes together.
	made := func(r Reading) bool { return r.State == Known && (c.ahead(r.Time, r.At)-by).Abs() <= slack }
	if by.Abs() > slack && !slices.ContainsFunc(readings, made) {
		c.observe(by)
		if c.step.left() > 0 {
			return
		}
	}
	c.step = step{}
	c.set(by, Known)
}

// Offset returns how far a node's wall clock is ahead of this clock.
func (c *Clock) Offset(r Reading) time.Duration { return c.ahead(r.Wall, r.At) }

func (c *Clock) set(by time.Duration, s State) {
	c.zero.Add(int64(by))
	c.state.Store(uint32(s))
}

// ahead returns how far a time, which was right at an instant of the monotonic clock, is ahead of this clock.
func (c *Clock) ahead(t, at time.Time) time.Duration {
	return t.Sub(time.Unix(0, c.zero.Load()).Add(at.Sub(c.began)))
}

// offsets returns the offsets of the wall clocks in order.
func (c *Clock) offsets(readings []Reading) (list []time.Duration) {
	for _, r := range readings {
		list = append(list, c.Offset(r))
	}
	slices.Sort(list)
	return list
}

// largestAgreement returns the longest run of sorted offsets that lie within [Tolerance].
func largestAgreement(offsets []time.Duration) (best []time.Duration) {
	first := 0
	for last, offset := range offsets {
		for offset-Tolerance > offsets[first] {
			first++
		}
		if run := offsets[first : last+1]; len(run) >= len(best) {
			best = run
		}
	}
	return best
}
