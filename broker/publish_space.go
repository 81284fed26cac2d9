package broker

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker/internal/space"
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

// handOverPatience is the longest that a publish waits for a leader with a full disk to hand its partition over.
const handOverPatience = 2 * time.Second

// awaitWritable returns an error if this node's disk is full. Backlogs may fill it while a quorum has room. Another replica
// then takes over, so the error is [ErrNotLeader], after which the publish is retried.
func (b *batcher) awaitWritable(ctx context.Context) error {
	err := b.log.Writable()
	log, ok := b.log.(QuorumDiskLog)
	if err == nil || !ok {
		return err
	}
	for began := time.Now(); err != nil && time.Since(began) < handOverPatience; err = log.Writable() {
		if !log.IsLeader() {
			return ErrNotLeader
		}
		if free, minimum := log.QuorumSpace(); free < minimum+minimum/10 || !Pause(ctx, retryPause) {
			break // disks that are not known yet have no minimum, and are waited for
		}
	}
	return err
}
