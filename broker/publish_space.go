package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol"
)

// trimPatience is the longest that publishes wait for a backlog to be cut, each time that the disk gets nearly full.
const trimPatience = space.FullGrace + 3*time.Second

// awaitSpace delays a publish while the disk is nearly full and the partition has a backlog that a short disk cuts. Trims
// and the removal of segments take about a second, in which a fast publisher could use up a small disk and be refused.
func (b *batcher) awaitSpace(ctx context.Context) {
	for b.partition.Policies().Trims() {
		noteSpace(b.partition, b.log) // the bounds of backlogs depend on it too
		if b.partition.Space().Level < space.NearlyFull || !b.partition.HasDroppableBacklog() {
			b.nearlyFullSince.Store(nil)
			return
		}
		b.nearlyFullSince.CompareAndSwap(nil, new(time.Now()))
		if since := b.nearlyFullSince.Load(); since == nil || time.Since(*since) >= trimPatience || !Pause(ctx, retryPause) {
			return
		}
	}
}

// handOverPatience is the longest that one attempt to write waits for a leader with a full disk to hand its partition over.
const handOverPatience = 2 * time.Second

// awaitWritable returns an error if this node's disk is full. Backlogs may fill it while a quorum has room. Another replica
// then takes over, so the error is [ErrNotLeader], after which the write is retried.
func (b *batcher) awaitWritable(ctx context.Context) error {
	err := b.log.Writable()
	log, ok := b.log.(QuorumDiskLog)
	if err == nil || !ok {
		return err
	}
	for began := time.Now(); err != nil; err = log.Writable() {
		if !log.IsLeader() {
			return ErrNotLeader
		}
		free, minimum := log.QuorumSpace() // both are zero until the other disks are known
		late := time.Since(began) >= handOverPatience
		if free < minimum+minimum/10 || late && minimum == 0 {
			return err
		}
		if late || !Pause(ctx, retryPause) {
			return retryable(err) // the entry may also carry the writes of callers that can still retry
		}
	}
	return nil
}

// awaitHandOver returns the error of a proposal. If a full disk refused it, and another replica takes over or space is
// freed meanwhile, it returns [ErrNotLeader] instead, so that the write is retried.
func (b *batcher) awaitHandOver(ctx context.Context, err error) error {
	if err == nil || protocol.CodeOf(err) != protocol.DiskFull {
		return err
	}
	if _, ok := b.log.(QuorumDiskLog); !ok {
		return err
	}
	if now := b.awaitWritable(ctx); now == nil || errors.Is(now, ErrNotLeader) {
		return retryable(err)
	}
	return err
}

// retryable turns a full disk's refusal into [ErrNotLeader]. It keeps the text, but not the code, which would be final.
func retryable(refusal error) error { return fmt.Errorf("%w: %v", ErrNotLeader, refusal) }
