package broker

import (
	"context"
	"encoding/binary"

	"github.com/pushd/pushd/broker/segment"
	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A follower with a full disk rejects events, so it never reaches the later entries that would free its space. It asks
// the leader which of its events are gone instead. The leader has applied only committed entries, so the follower
// merely removes early what the log or the leader's snapshot would remove.
//
// The request is a partition and topic names. The response has a position per topic, up to which nothing is retained.

const removedTopics = 4096 // per request

// followRemovals removes the events that the leader no longer has, from the next batch of a replica's topics.
func (k Retention) followRemovals(ctx context.Context, p *Partition) {
	names, req := p.policies.nextTopics(), binary.AppendUvarint(nil, uint64(p.id))
	if len(names) == 0 {
		return
	}
	for _, name := range names {
		req = wire.AppendBytes(req, name)
	}
	response, err := k.b.callLeader(ctx, p.id, internode.RemovedEvents, req, false)
	if err != nil {
		return // retried in the next round
	}
	r := wire.NewBinaryReader(response)
	for _, name := range names {
		if upTo := r.Uvarint(); r.Err() == nil {
			p.policies.removeUpTo(name, upTo)
		}
	}
}

// nextTopics returns the next batch of topics with events, in a cycle.
func (r *replicaPolicies) nextTopics() (names []string) {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	r.unlogged.note(p.lostUpTo) // the disk may have been full before a restart
	for end := min(r.nextSlot+removedTopics, p.topics.Used); r.nextSlot < end; r.nextSlot++ {
		if t := p.topics.Loaded(r.nextSlot); t != nil && t.Exists() && t.Events() > 0 {
			names = append(names, t.Name)
		}
	}
	if r.nextSlot >= p.topics.Used {
		r.nextSlot = 0
	}
	return names
}

func (r *replicaPolicies) removeUpTo(name string, upTo uint64) {
	p, now := r.p, r.p.now().UnixNano()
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

// serveRemoved handles a request of followRemovals on a partition's leader.
func serveRemoved(b *Broker, _ context.Context, req []byte) (response []byte, err error) {
	r := wire.NewBinaryReader(req)
	here := b.batcherOf(uint16(r.Uvarint()))
	if here == nil {
		return nil, ErrNotLeader
	}
	p := here.partition
	p.mu.RLock()
	defer p.mu.RUnlock()
	for n := 0; n < removedTopics && len(r.Rest()) > 0; n++ {
		upTo := p.position
		if t := p.topics.Find(r.Text(protocol.MaxTopicBytes)); t != nil && t.Exists() {
			upTo = t.RetainedAfter()
		}
		response = binary.AppendUvarint(response, upTo)
	}
	switch {
	case p.closed:
		return nil, ErrNotLeader
	case r.Err() != nil || len(r.Rest()) > 0:
		return nil, protocol.BadRequest.Errorf("removed events: malformed request")
	}
	return response, nil
}
