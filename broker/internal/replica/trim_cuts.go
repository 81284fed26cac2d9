package replica

import (
	"cmp"
	"sync"
	"time"
)

// cutPeriod is the shortest time between two reports of a partition's cuts. A backlog at its bound is cut with every publish.
const cutPeriod = time.Minute

// Cut counts events that a leader has removed although a webhook or consumer had not finished them.
type Cut struct {
	Events int
	Topic  string // the first that lost some
}

func (c *Cut) add(other Cut) {
	if other.Events > 0 {
		c.Events, c.Topic = c.Events+other.Events, cmp.Or(c.Topic, other.Topic)
	}
}

// cuts collects what has not been reported yet.
type cuts struct {
	mu       sync.Mutex // guards what follows
	pending  Cut
	reported time.Time
}

func (c *cuts) add(cut Cut) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending.add(cut)
}

// TakeCut returns what was cut since the last report, if a report is due.
func (p *Replica) TakeCut(now time.Time) (cut Cut, due bool) {
	c := &p.cuts
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending.Events == 0 || now.Sub(c.reported) < cutPeriod {
		return Cut{}, false
	}
	cut, c.pending, c.reported = c.pending, Cut{}, now
	return cut, true
}
