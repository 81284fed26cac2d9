package broker

import (
	"context"
	"sync"
	"time"

	"github.com/pushd/pushd/broker/internal/copies"
)

// copyProbes lets concurrent removals share their question to a partition, since most have no copies there. One probe of a
// partition is in flight at a time, and the removals that arrive meanwhile share the next.
type copyProbes struct {
	mu   sync.Mutex                 // guards next
	next map[probeTarget]*copyProbe // has a key while a probe is in flight, with nil if no removal waits
}

// probeTarget is a partition in one generation of the routing table.
type probeTarget struct {
	partition uint16
	splits    int
}

type copyProbe struct {
	of      []copies.Originals
	done    chan struct{}
	isEmpty bool // valid once done is closed
}

// hasNoCopies reports whether a partition certainly has no copies of some originals.
func (s *sweep) hasNoCopies(ctx context.Context, id uint16, q copiesQuery) bool {
	b, to := s.broker, probeTarget{id, q.Splits}
	probe, isFirst := b.probes.join(to, q.Of)
	if isFirst {
		b.spawn(func() { b.sendProbes(to) })
	}
	if probe == nil {
		return false
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	select {
	case <-probe.done:
		return probe.isEmpty
	case <-ctx.Done():
		return false
	}
}

func (b *Broker) sendProbes(to probeTarget) {
	for probe := b.probes.take(to); probe != nil; probe = b.probes.take(to) {
		s := sweep{broker: b, deadline: time.Now().Add(copiesPatience)}
		answer, err := s.ask(b.running, to.partition, copiesQuery{Of: probe.of, Splits: to.splits})
		probe.isEmpty = err == nil && len(answer.Copies) == 0 && answer.Next == nil && !answer.Damaged
		close(probe.done)
	}
}

// join adds originals to the next probe. It returns nil if that is full.
func (p *copyProbes) join(to probeTarget, of []copies.Originals) (probe *copyProbe, isFirst bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	probe, inFlight := p.next[to]
	if probe == nil {
		probe = &copyProbe{done: make(chan struct{})}
	}
	if len(probe.of) >= sweepsAtOnce {
		return nil, false
	}
	if p.next == nil {
		p.next = map[probeTarget]*copyProbe{}
	}
	probe.of, p.next[to] = append(probe.of, of...), probe
	return probe, !inFlight
}

// take returns the next probe, nil if no removal waits.
func (p *copyProbes) take(to probeTarget) *copyProbe {
	p.mu.Lock()
	defer p.mu.Unlock()
	probe := p.next[to]
	if probe == nil {
		delete(p.next, to)
	} else {
		p.next[to] = nil
	}
	return probe
}
