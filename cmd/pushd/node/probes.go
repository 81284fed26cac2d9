package node

import (
	"maps"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// Checkers behind one address cannot be told apart, nor can three of them from one that checks three times as often.
	// With the default drain timeout, a node assumes that many.
	checkersPerSource = 3
	noticeProbes      = 2 * checkersPerSource // refusals, after which each checker of a source has seen two

	maxProbeGap     = 5 * time.Minute // the longest interval that cloud balancers offer
	maxProbeSources = 256
	maxAgentBytes   = 64
)

// probeSource is where readiness checks come from. The zero value stands for all that are unknown.
type probeSource struct{ host, agent string }

func sourceOf(r *http.Request) probeSource {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	agent := r.UserAgent()
	return probeSource{host, string([]byte(agent[:min(len(agent), maxAgentBytes)]))} // a copy, which keeps no request alive
}

// probeHistory is the recent checks of one source.
type probeHistory struct {
	last     time.Time
	interval time.Duration // the longest between two checks, since any number of checkers may be in step
	refused  int           // since the node is stopping
}

// isRegular reports whether the source has checked more than once, and has not missed its next check.
func (h probeHistory) isRegular(now time.Time) bool {
	return now.Sub(h.last) < 2*h.interval
}

// probes records who asks whether the node is ready.
type probes struct {
	mu      sync.Mutex // guards sources
	sources map[probeSource]probeHistory
}

func (p *probes) note(source probeSource, refused bool, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sources == nil {
		p.sources = map[probeSource]probeHistory{}
	}
	if _, known := p.sources[source]; !known && !p.makeRoom(now) {
		source = probeSource{}
	}
	h := p.sources[source]
	if gap := now.Sub(h.last); gap <= maxProbeGap+maxProbeGap/10 {
		h.interval = max(h.interval, gap)
	} else {
		h.interval = 0
	}
	if h.last = now; refused {
		h.refused++
	}
	p.sources[source] = h
}

// makeRoom reports whether there is room for another source, after forgetting those that have gone. p.mu is held.
func (p *probes) makeRoom(now time.Time) bool {
	if len(p.sources) >= maxProbeSources {
		maps.DeleteFunc(p.sources, func(_ probeSource, h probeHistory) bool { return now.Sub(h.last) > maxProbeGap })
	}
	return len(p.sources) < maxProbeSources
}

// isChecked reports whether any source probes regularly.
func (p *probes) isChecked(now time.Time) bool {
	return p.any(func(h probeHistory) bool { return h.isRegular(now) })
}

// waiting reports whether a load balancer that probes regularly may not have noticed yet that the node stops.
func (p *probes) waiting(now time.Time) bool {
	return p.any(func(h probeHistory) bool { return h.refused < noticeProbes && h.isRegular(now) })
}

func (p *probes) any(passes func(probeHistory) bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, h := range p.sources {
		if passes(h) {
			return true
		}
	}
	return false
}
