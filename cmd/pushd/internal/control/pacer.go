package control

import (
	"maps"
	"sync"
	"time"
)

// pacer allows one attempt per node in each transferPeriod.
type pacer struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

// due reports whether an attempt for the node is allowed now, and if so counts it.
func (p *pacer) due(node string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(_ string, at time.Time) bool { return now.Sub(at) >= transferPeriod })
	if _, recent := p.last[node]; recent {
		return false
	}
	if p.last == nil {
		p.last = map[string]time.Time{}
	}
	p.last[node] = now
	return true
}
