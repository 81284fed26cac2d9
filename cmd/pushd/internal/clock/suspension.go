package clock

import "time"

// noticeSuspension adds the time for which the machine was suspended, which the monotonic clock leaves out. Reading the
// uptime is a system call, so that happens only after the wall clock has jumped.
func (c *Clock) noticeSuspension() {
	if c.machine.Uptime == nil {
		return
	}
	wallZero := c.machine.Wall().UnixNano() - int64(time.Since(c.began))
	if time.Duration(wallZero-c.wallZero.Load()).Abs() <= slack {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	uptime := c.machine.Uptime() // first, so that a delay here cannot pass for a suspension
	if slept := uptime - time.Since(c.began) - c.uptimeZero; slept > slack {
		c.uptimeZero += slept
		c.zero.Add(int64(slept))
		c.resumed = time.Now()
	}
	c.wallZero.Store(wallZero)
}
