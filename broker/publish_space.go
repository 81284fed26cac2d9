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
