package broker

import (
	"context"
	"encoding/binary"

	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/internal/internode"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A comparison request is: partition, log index, policy sequence, then name, epoch and first offset of some topics.
// The other replica reaches that point of the log and enforces the policies. Any older event that it still has is one
// that the policies keep, so neither lag nor concurrent publishes look like a difference.

const compareTopics = 1024 // per request

// Missing returns how many events that the policies keep are absent from this node's replica of a partition and
// present in another node's. It fails while retention is held on either of them.
func (k Retention) Missing(ctx context.Context, partition uint16, node string) (events uint64, err error) {
	p := k.b.local(partition)
	if p == nil {
		return 0, errNoReplica(partition)
	}
	for slot, more := uint32(0), true; more; slot += compareTopics {
		var req []byte
		if req, more = p.policies.comparisonRequest(slot); req == nil {
			continue
		}
		if p.policies.held() {
			return 0, errRetentionHeld(partition)
		}
		call, cancel := context.WithTimeout(ctx, remoteTimeout)
		response, err := k.b.call(call, node, internode.Compare, req)
		cancel()
		if err != nil {
			return 0, err
		}
		r := wire.NewBinaryReader(response)
		if events += r.Uvarint(); r.Err() != nil {
			return 0, r.Err()
		}
	}
	return events, nil
}

// comparisonRequest describes the topics from a slot on that have lost events and have room for more. req is nil if
// there are none.
func (r *replicaPolicies) comparisonRequest(from uint32) (req []byte, more bool) {
	p := r.p
	p.mu.Lock()
	defer p.mu.Unlock()
	for slot := from; slot < min(from+compareTopics, p.topics.Used); slot++ {
		t := p.topics.Peek(slot)
		if t == nil || !t.Exists() || t.First == 1 || !r.held() && t.Events() >= p.limitsOf(t).Events {
			continue
		}
		if req == nil {
			req = wire.AppendUvarints(nil, uint64(p.id), p.entry, r.logged.Load().sequence)
		}
		req = wire.AppendUvarints(wire.AppendBytes(req, t.Name), t.Epoch, t.First)
	}
	return req, from+compareTopics < p.topics.Used
}

// serveCompare counts the retained events that precede another replica's first offsets.
func serveCompare(b *Broker, ctx context.Context, req []byte) ([]byte, error) {
	r := wire.NewBinaryReader(req)
	id, entry, sequence := uint16(r.Uvarint()), r.Uvarint(), r.Uvarint()
	var theirs []topics.Topic
	for len(r.Rest()) > 0 && len(theirs) < compareTopics {
		theirs = append(theirs, topics.Topic{Name: r.Text(protocol.MaxTopicBytes), Epoch: r.Uvarint(), First: r.Uvarint()})
	}
	if r.Err() != nil || len(r.Rest()) > 0 {
		return nil, protocol.BadRequest.Errorf("compare replicas: malformed request")
	}
	p := b.local(id)
	if p == nil {
		return nil, errNoReplica(id)
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	for !p.policies.hasApplied(entry, sequence) {
		if !Pause(ctx, retryPause) {
			return nil, ctx.Err()
		}
	}
	events, err := p.policies.countBefore(theirs)
	return binary.AppendUvarint(nil, events), err
}

func (r *replicaPolicies) hasApplied(entry, sequence uint64) bool {
	r.p.mu.RLock()
	defer r.p.mu.RUnlock()
	return r.p.entry >= entry && r.logged.Load().sequence >= sequence
}

func (r *replicaPolicies) countBefore(theirs []topics.Topic) (events uint64, err error) {
	p, now := r.p, r.p.now().UnixNano()
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.held() {
		return 0, errRetentionHeld(p.id)
	}
	for _, other := range theirs {
		if t := p.topics.Lookup(other.Name); t != nil && t.Exists() && t.Epoch == other.Epoch && t.First < other.First {
			r.enforce(t, now)
			events += other.First - min(t.First, other.First)
		}
	}
	return events, nil
}

func errRetentionHeld(partition uint16) error {
	return protocol.NoLeader.Errorf("the replicas of partition %d cannot be compared until all nodes are upgraded and the catalog has a leader", partition)
}
