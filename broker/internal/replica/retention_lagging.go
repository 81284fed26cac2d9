package replica

import (
	"github.com/pushd/pushd/broker/segment"
	"github.com/pushd/pushd/broker/topics"
)

// MaxRemovedTopics is the number of topics about which a follower with a full disk asks its leader at once.
const MaxRemovedTopics = 4096

// NextTopics returns the next batch of topics with events, in a cycle.
func (p *Replica) NextTopics() (names []string) {
	r := p.policies
	p.mu.Lock()
	defer p.mu.Unlock()
	r.unlogged.note(p.lostUpTo) // the disk may have been full before a restart
	for end := min(r.nextSlot+MaxRemovedTopics, p.topics.Used); r.nextSlot < end; r.nextSlot++ {
		if t := p.topics.Loaded(r.nextSlot); t != nil && t.Exists() && t.Events() > 0 {
			names = append(names, t.Name)
		}
	}
	if r.nextSlot >= p.topics.Used {
		r.nextSlot = 0
	}
	return names
}

// RemoveUpTo removes a topic's events up to a position, ahead of the log.
func (p *Replica) RemoveUpTo(name string, upTo uint64) {
	r, now := p.policies, p.now().UnixNano()
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.topics.Find(name)
	if t == nil || !t.Exists() || upTo <= t.RetainedAfter() {
		return
	}
	p.eachOf(t, t.RetainedAfter(), func(s *segment.Segment, i int) bool {
		gone := s.Position(i) <= upTo
		if gone {
			r.unlogged.note(s.Position(i))
			p.removeOldest(t, s.Span(i), topics.Removal(max(now, p.time)))
		}
		return gone
	})
}

// RemovedUpTo returns for each topic the position up to which it retains nothing. ok is false if the replica is closed.
func (p *Replica) RemovedUpTo(names []string) (positions []uint64, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, name := range names {
		upTo := p.position
		if t := p.topics.Find(name); t != nil && t.Exists() {
			upTo = t.RetainedAfter()
		}
		positions = append(positions, upTo)
	}
	return positions, !p.closed
}
