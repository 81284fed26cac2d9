package broker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol/sleep"
)

const (
	splitPoll    = 2 * time.Millisecond // between checks while a split holds up a caller
	splitOpening = 5 * time.Second      // after a split, for which the replicas of the child may still be opening
)

// errFrozen makes callers retry an entry that a frozen partition has ignored, like any entry without effect.
var errFrozen = fmt.Errorf("%w: %w", ErrNotLeader, replica.ErrFrozen)

// Splitter performs the steps of a split on this node's replica of the parent. The leader calls Prepare, Freeze and
// Commit. Every replica runs Sync after Prepare, and Copy after Freeze.
type Splitter struct {
	b   *Broker
	p   *replica.Replica
	log Log
}

// Splitter returns the splitter of a partition, if this node has an open replica.
func (b *Broker) Splitter(partition uint16) (s Splitter, ok bool) {
	s = Splitter{b, b.replica(partition), b.logOf(partition)}
	return s, s.p != nil && s.log != nil
}

// Frozen reports whether the replica rejects changes.
func (s Splitter) Frozen() bool {
	_, frozen := s.p.Freeze()
	return frozen
}

// Splits returns the committed splits of the partition, oldest first.
func (s Splitter) Splits() []catalog.Split { return s.p.Splits() }

// Prepare cancels any attempt and ends the active segment. It returns a log index for Sync.
func (s Splitter) Prepare(ctx context.Context) (index uint64, err error) {
	_, err = s.log.Propose(ctx, command.SplitStep{Phase: command.SplitPrepare}.Encode())
	return s.p.Applied(), err
}

// Sync waits for a log index, then seals and syncs the full segments and copies the event ids. Little is then left to
// do while frozen.
func (s Splitter) Sync(ctx context.Context, index uint64) error {
	if err := s.await(ctx, index); err != nil {
		return err
	}
	return s.p.PrepareSeed()
}

// Freeze starts an attempt to add the next partition to a routing table.
func (s Splitter) Freeze(ctx context.Context, routing catalog.Routing) (catalog.Split, error) {
	step := command.SplitStep{Phase: command.SplitFreeze, Split: catalog.Split{Child: uint16(routing.Count())}}
	routing.Splits++
	step.Modulus = routing.Shard(step.Child).Modulus
	defer s.b.SuspendCommitInterval()()
	_, err := s.log.Propose(ctx, step.Encode())
	step, frozen := s.p.Freeze()
	if err == nil && !frozen {
		err = replica.ErrSplitCanceled
	}
	return step.Split, err
}

// Copy waits until the replica is frozen for an attempt, and returns the child's first snapshot. Persisting it
// replaces the child's directory by links to the parent's files. The caller must call release afterwards.
func (s Splitter) Copy(ctx context.Context, split catalog.Split) (child *PartitionSnapshot, release func(), err error) {
	if err := s.await(ctx, split.Attempt); err != nil {
		return nil, nil, err
	}
	seed, release, err := s.p.Seed(split, s.b.ensureReplica(split.Child))
	return (*PartitionSnapshot)(seed), release, err
}

// Commit gives the child its topics. Every replica of the child must have a durable copy.
func (s Splitter) Commit(ctx context.Context, split catalog.Split) error {
	freeze, _ := s.p.Freeze()
	step := command.SplitStep{Phase: command.SplitCommit, Modulus: freeze.Modulus, Split: split}
	_, err := s.log.Propose(ctx, step.Encode())
	if err == nil && !slices.Contains(s.Splits(), split) {
		return replica.ErrSplitCanceled
	}
	return err
}

func (s Splitter) await(ctx context.Context, index uint64) error {
	for s.p.Applied() < index {
		if !sleep.For(ctx, splitPoll) {
			return fmt.Errorf("wait for entry %d of partition %d: %w", index, s.p.ID(), ctx.Err())
		}
	}
	return nil
}
