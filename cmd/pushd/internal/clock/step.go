package clock

import "time"

const (
	patience  = time.Minute      // for which a correction beyond the slack must persist at least
	stepShare = 60               // a step ahead must also persist for its size divided by this
	bootTime  = 15 * time.Minute // after a boot, in which a machine may still be setting its clock
)

// step is a difference between the wall clocks and the cluster's time that has not persisted for long enough yet.
type step struct {
	by    time.Duration
	since time.Time // zero: there is none
	first bool      // it sets clocks that were not set before
}

// left returns for how much longer the step must persist. One ahead expires events, which cannot be undone.
func (s step) left() time.Duration {
	wait := patience
	if !s.first {
		wait = max(patience, s.by/stepShare)
	}
	return wait - time.Since(s.since)
}

// observe notes the current difference. One that is far from the last is another step. c.mu is held.
func (c *Clock) observe(by time.Duration) {
	if c.step.since.IsZero() || (by-c.step.by).Abs() > patience*stepShare {
		c.step = step{since: time.Now(), first: c.mayBeUnset()}
	}
	c.step.by = by
}

// mayBeUnset reports whether the time may come from a machine without a battery clock, which learns the date only after
// its boot. c.mu is held.
func (c *Clock) mayBeUnset() bool {
	booting := c.machine.Uptime != nil && c.machine.Uptime() < bootTime
	return booting && !c.inherited || c.now().Before(c.machine.Earliest)
}

// Pending returns how far most wall clocks are ahead of the cluster's time, and how long that must still persist until
// the time follows. by is 0 if there is no such step.
func (c *Clock) Pending() (by, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.step.by <= Tolerance {
		return 0, 0
	}
	return c.step.by, max(0, c.step.left())
}
