package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/broker/internal/subscriber"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

// maxLossSources is the length of [protocol.PolicyPreview.From].
const maxLossSources = 100

// lossQuery asks a replica for a [replica.PolicyLoss]. Both are sent as JSON.
type lossQuery struct {
	Edits    []catalog.PolicyEdit
	From     string
	Shard    catalog.Shard // as the caller's routing table has it
	Required uint64        // the replica must have reached this position
}

// PolicyLoss counts the stored events that edits of the policies would remove. It needs a quorum of each partition. It
// takes turns with [Broker.Usage], and stops when ctx ends.
func (b *Broker) PolicyLoss(ctx context.Context, edits []catalog.PolicyEdit) (protocol.PolicyPreview, error) {
	if len(b.catalog.Load().Partitions) == 0 {
		return protocol.PolicyPreview{}, subscriber.NotJoinedError()
	}
	late := protocol.Overloaded.Errorf("counting the events that this change deletes took more than %v; retry, or use a narrower pattern", usageTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, usageTimeout, late)
	defer cancel()
	select {
	case b.addingUp <- struct{}{}:
		defer func() { <-b.addingUp }()
	case <-ctx.Done():
		return protocol.PolicyPreview{}, context.Cause(ctx)
	}
	return retryList(ctx, func() (protocol.PolicyPreview, bool, error) {
		losses, current, err := b.lossesOf(ctx, edits)
		if ctx.Err() != nil {
			return protocol.PolicyPreview{}, false, context.Cause(ctx)
		}
		return sumLosses(losses), current, err
	})
}

// lossesOf makes one attempt by the current routing table. current is the result of [Broker.awaitListable].
func (b *Broker) lossesOf(ctx context.Context, edits []catalog.PolicyEdit) (losses []replica.PolicyLoss, current bool, err error) {
	routing := b.catalog.Load().Routing()
	partitions := make([]uint16, routing.Count())
	for i := range partitions {
		partitions[i] = uint16(i)
	}
	if current, err = b.awaitListable(ctx, partitions); err != nil {
		return nil, current, err
	}
	for _, id := range partitions {
		q := lossQuery{Edits: edits, Shard: routing.Shard(id)}
		if current {
			q.Required = b.leaders.Acked.Get(id)
		}
		for more := true; more; more = q.From != "" {
			loss, err := b.askLoss(ctx, q)
			if err != nil {
				return nil, current, err
			}
			losses, q.From = append(losses, loss), loss.Next
		}
	}
	return losses, current, nil
}

// askLoss takes a step on the replica here, or on another node's.
func (b *Broker) askLoss(ctx context.Context, q lossQuery) (replica.PolicyLoss, error) {
	id := q.Shard.Partition
	if b.local(id) != nil {
		return b.lossHere(ctx, q)
	}
	if err := b.catalog.Load().RequireUpgraded("counting the events on other nodes"); err != nil {
		return replica.PolicyLoss{}, err
	}
	req, _ := json.Marshal(q) // it has only strings, integers and booleans
	loss, err := askReplicas(ctx, b, id, internode.PolicyLoss, req, decodeJSON[replica.PolicyLoss])
	return loss, b.listError(err, id)
}

// servePolicyLoss responds to a [lossQuery].
func (b *Broker) servePolicyLoss(ctx context.Context, req []byte) ([]byte, error) {
	q, err := decodeJSON[lossQuery](req)
	if err != nil {
		return nil, protocol.BadRequest.Errorf("policy loss: malformed request")
	}
	loss, err := b.lossHere(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(loss)
}

func (b *Broker) lossHere(ctx context.Context, q lossQuery) (replica.PolicyLoss, error) {
	p, err := b.replicaAt(ctx, q.Shard.Partition, q.Required)
	if err != nil {
		return replica.PolicyLoss{}, err
	}
	before := p.Shard()
	loss, err := p.PolicyLoss(ctx, q.Edits, q.From)
	if before != q.Shard || p.Shard() != q.Shard {
		return replica.PolicyLoss{}, replica.MovedError(p.ID())
	}
	return loss, err
}

func sumLosses(losses []replica.PolicyLoss) (sum protocol.PolicyPreview) {
	sources := map[string]protocol.PolicyEvents{}
	for _, loss := range losses {
		for pattern, from := range loss.From {
			sum.Events, sum.Topics = sum.Events+from.Events, sum.Topics+from.Topics
			from.Events, from.Topics = from.Events+sources[pattern].Events, from.Topics+sources[pattern].Topics
			sources[pattern] = from
		}
		sum.Unfinished, sum.Estimated = sum.Unfinished+loss.Unfinished, sum.Estimated || loss.Estimated
		if loss.FirstTopic != "" && (sum.FirstTopic == "" || loss.FirstTopic < sum.FirstTopic) {
			sum.FirstTopic = loss.FirstTopic
		}
	}
	sum.From = slices.SortedFunc(maps.Values(sources), func(a, b protocol.PolicyEvents) int {
		return cmp.Or(cmp.Compare(b.Events, a.Events), strings.Compare(a.Pattern, b.Pattern))
	})
	sum.From = sum.From[:min(len(sum.From), maxLossSources)]
	return sum
}
