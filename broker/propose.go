package broker

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
)

// proposeHere proposes an entry if this node leads the partition, and returns Apply's result.
func (b *Broker) proposeHere(ctx context.Context, id uint16, entry []byte) (any, error) {
	here := b.batcherOf(id)
	if here == nil {
		return nil, ErrNotLeader
	}
	if err := here.prepare(ctx); err != nil {
		return nil, err
	}
	return here.replicate(ctx, entry)
}

// prepare precedes each entry. When it returns nil, the replica has applied all entries of earlier leaders, and its
// policies are current or suspended.
func (b *batcher) prepare(ctx context.Context) error {
	if _, frozen := b.partition.Freeze(); frozen {
		return errFrozen
	}
	return b.awaitHandOver(ctx, b.broker.Retention().beforeProposal(ctx, b))
}

// replicate proposes an entry after [batcher.prepare], and returns Apply's result.
func (b *batcher) replicate(ctx context.Context, entry []byte) (any, error) {
	if err := b.underWay.Acquire(ctx, 1); err != nil {
		return nil, notProposed(err)
	}
	defer b.underWay.Release(1)
	return b.commit(ctx, entry)
}

// allEntries is the weight of an entry that waits for those under way, and holds back later ones.
const allEntries = math.MaxInt64

// replicateIf is [batcher.replicate], unless check returns an error. check sees the state to which the entry will apply.
func (b *batcher) replicateIf(ctx context.Context, entry []byte, check func() error) (any, error) {
	if err := b.underWay.Acquire(ctx, allEntries); err != nil {
		return nil, notProposed(err)
	}
	defer b.underWay.Release(allEntries)
	// An empty entry is a barrier for those whose proposers have stopped waiting.
	if _, err := b.commit(ctx, command.EncodeForget(b.broker.options.Now().UnixNano(), nil)); errors.Is(err, ErrOutcomeUnknown) {
		return nil, notProposed(err)
	} else if err != nil {
		return nil, err
	}
	if err := check(); err != nil {
		return nil, err
	}
	return b.commit(ctx, entry)
}

func notProposed(cause error) error {
	return fmt.Errorf("%w: wait for earlier entries: %v", ErrNotLeader, cause)
}

func (b *batcher) commit(ctx context.Context, entry []byte) (any, error) {
	result, err := b.log.Propose(ctx, entry)
	if result == replica.ErrFrozen {
		return nil, errFrozen
	}
	return result, b.awaitHandOver(ctx, err)
}

// changeHere is proposeHere for an entry whose result is an error or nil.
func (b *Broker) changeHere(ctx context.Context, id uint16, entry []byte) error {
	return refusalOr(b.proposeHere(ctx, id, entry))
}

// refusalOr returns the error of a proposal, or else the one with which Apply refused the entry.
func refusalOr(result any, err error) error {
	if refused, ok := result.(error); ok && err == nil {
		return refused
	}
	return err
}
