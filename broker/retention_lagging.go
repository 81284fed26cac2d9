package broker

import (
	"context"
	"encoding/binary"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A follower with a full disk rejects events, so it never reaches the later entries that would free its space. It asks
// the leader which of its events are gone instead. The leader has applied only committed entries, so the follower
// merely removes early what the log or the leader's snapshot would remove.
//
// The request is a partition and topic names. The response has a position per topic, up to which nothing is retained.

// followRemovals removes the events that the leader no longer has, from the next batch of a replica's topics.
func (k Retention) followRemovals(ctx context.Context, p *replica.Replica) {
	names, req := p.NextTopics(), binary.AppendUvarint(nil, uint64(p.ID()))
	if len(names) == 0 {
		return
	}
	for _, name := range names {
		req = wire.AppendBytes(req, name)
	}
	response, err := k.b.callLeader(ctx, p.ID(), internode.RemovedEvents, req, false)
	if err != nil {
		return // retried in the next round
	}
	r := wire.NewBinaryReader(response)
	for _, name := range names {
		if upTo := r.Uvarint(); r.Err() == nil {
			p.RemoveUpTo(name, upTo)
		}
	}
}

// serveRemoved handles a request of followRemovals on a partition's leader.
func (b *Broker) serveRemoved(_ context.Context, req []byte) (response []byte, err error) {
	r := wire.NewBinaryReader(req)
	here := b.batcherOf(uint16(r.Uvarint()))
	if here == nil {
		return nil, ErrNotLeader
	}
	var names []string
	for len(names) < replica.MaxRemovedTopics && len(r.Rest()) > 0 {
		names = append(names, r.Text(protocol.MaxTopicBytes))
	}
	if r.Err() != nil || len(r.Rest()) > 0 {
		return nil, protocol.BadRequest.Errorf("removed events: malformed request")
	}
	upTo, ok := here.partition.RemovedUpTo(names)
	if !ok {
		return nil, ErrNotLeader
	}
	return wire.AppendUvarints(nil, upTo...), nil
}
