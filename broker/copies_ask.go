package broker

import (
	"context"
	"encoding/json"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

// copiesQuery asks a partition for a page of the copies of some originals, or else for the fates of its own events.
type copiesQuery struct {
	Of     []copies.Originals `json:"of,omitempty"`
	After  copies.Ref         `json:"after,omitzero"`
	Fates  []copies.Ref       `json:"fates,omitempty"`
	Splits int                `json:"splits,omitempty"` // the generation of the caller's routing table
}

type copiesAnswer struct {
	replica.CopyPage
	Fates []copies.Fate `json:"fates,omitempty"` // in the order of the query
}

// fatesOf asks the events' partitions. After an error, it returns the fates that it has learned.
func (s *sweep) fatesOf(ctx context.Context, events []copies.Ref) (map[copies.Ref]copies.Fate, error) {
	routing := s.broker.catalog.Load().Routing()
	byPartition := map[uint16][]copies.Ref{}
	for _, r := range events {
		id := routing.PartitionOf(r.Topic)
		byPartition[id] = append(byPartition[id], r)
	}
	var mu sync.Mutex // guards fates
	fates := map[copies.Ref]copies.Fate{}
	var group errgroup.Group
	for id, list := range byPartition {
		group.Go(func() error {
			answer, err := s.ask(ctx, id, copiesQuery{Fates: list, Splits: routing.Splits})
			mu.Lock()
			defer mu.Unlock()
			for i := range min(len(list), len(answer.Fates)) {
				fates[list[i]] = answer.Fates[i]
			}
			return err
		})
	}
	return fates, group.Wait()
}

// ask makes one attempt at a partition's leader. Until all nodes know the call, the replica on this node answers instead.
func (s *sweep) ask(ctx context.Context, id uint16, q copiesQuery) (copiesAnswer, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	b := s.broker
	if b.batcherOf(id) != nil {
		return b.answerAsLeader(ctx, id, q)
	}
	pending := b.catalog.Load().RequireUpgraded("finding copies on another node")
	if pending == nil {
		req, _ := json.Marshal(topicsQuery{Partitions: []uint16{id}, Copies: &q}) // it always encodes
		text, err := b.callLeader(ctx, id, internode.Topics, req, false)
		if err != nil {
			return copiesAnswer{}, err
		}
		return decodeJSON[copiesAnswer](text)
	}
	p := b.local(id)
	if p == nil {
		return copiesAnswer{}, pending
	}
	_, err := b.awaitListable(ctx, []uint16{id})
	if err != nil {
		return copiesAnswer{}, err
	}
	return b.answerFrom(ctx, p, q)
}

func (b *Broker) serveCopies(ctx context.Context, id uint16, q copiesQuery) ([]byte, error) {
	answer, err := b.answerAsLeader(ctx, id, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

// answerAsLeader has a quorum confirm that this node leads. A search saves that while the cluster has no webhook and no
// consumer, since no other leader could then have stored a copy.
func (b *Broker) answerAsLeader(ctx context.Context, id uint16, q copiesQuery) (copiesAnswer, error) {
	here := b.batcherOf(id)
	if here == nil || here.log.Established(ctx) != nil {
		return copiesAnswer{}, ErrNotLeader
	}
	mayBeStale := len(q.Fates) > 0 || len(b.catalog.Load().Webhooks) > 0
	if mayBeStale && !b.leaders.Confirms(ctx, id) {
		return copiesAnswer{}, ErrNotLeader
	}
	return b.answerFrom(ctx, here.partition, q)
}

// answerFrom fails if the replica has other topics than the caller's routing table expects.
func (b *Broker) answerFrom(ctx context.Context, p *replica.Replica, q copiesQuery) (answer copiesAnswer, err error) {
	expected := catalog.Routing{Base: b.catalog.Load().Routing().Base, Splits: q.Splits}.Shard(p.ID())
	before := p.Shard()
	for _, r := range q.Fates {
		answer.Fates = append(answer.Fates, p.FateOf(r))
	}
	if len(q.Of) > 0 {
		answer.CopyPage, err = p.Copies().Search(ctx, q.Of, q.After, func(damage error) { b.repairs.Start(p, damage) })
	}
	switch {
	case err != nil:
		return copiesAnswer{}, protocol.NoLeader.Errorf("search partition %d for copies: %v", p.ID(), err)
	case before != expected || p.Shard() != expected:
		return copiesAnswer{}, replica.MovedError(p.ID())
	}
	return answer, nil
}
