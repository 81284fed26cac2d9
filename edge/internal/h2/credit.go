package h2

import "time"

// credit limits the frames of a connection that serve no request. Time restores it, and responses add to it,
// so a busy connection may send more of them than an idle one.
type credit struct {
	points int64
	at     time.Duration // the uptime of the last refill
}

func newCredit(now time.Duration) credit { return credit{creditBurst, now} }

// spend returns the points that are left, which may be a debt.
func (c *credit) spend(points int64, now time.Duration) (left int64) {
	if c.points < creditBurst {
		c.points = min(creditBurst, c.points+(now-c.at).Milliseconds()*creditPerSecond/1000)
	}
	c.points, c.at = c.points-points, now
	return c.points
}

// reward adds the points for a frame of a response.
func (c *credit) reward(bytes int) {
	c.points = min(maxCredit, c.points+frameReward+int64(bytes/bytesPerReward))
}
