package broker

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/pushd/pushd/protocol"
)

const (
	largeBatchBytes = 32 << 10    // from which a batch needs a turn
	turnsPart       = 24          // of the node's memory limit, for the large batches that it has under way,
	frugalTurnsPart = 96          // and the same while it economizes
	turnUnits       = 1 << 16     // into which that part is divided, since the limit can change
	longestTurn     = time.Second // after which a batch no longer counts, so that a stuck partition only delays the others
)

// turns limits the bytes of the large batches that a node has under way, for all partitions together. Every replica copies
// each of them several times.
type turns struct{ units *semaphore.Weighted }

func newTurns() turns { return turns{semaphore.NewWeighted(turnUnits)} }

// turnBytes returns the room for large batches, or 0 if the node has no memory limit.
func (b *Broker) turnBytes() int64 {
	limit := b.Memory().Recent().Limit()
	if b.budget.Economizes() {
		return limit / frugalTurnsPart
	}
	return limit / turnsPart
}

// take waits until a batch fits into so many bytes, where 0 is any number. The caller calls end after its attempt.
func (t turns) take(ctx context.Context, batchBytes int, room int64) (end func(), err error) {
	if batchBytes < largeBatchBytes || room == 0 {
		return func() {}, nil
	}
	units := min(turnUnits, int64(batchBytes)*turnUnits/room)
	err = t.units.Acquire(ctx, units)
	if err != nil {
		return nil, protocol.Overloaded.Errorf("too many large events are under way, so nothing was stored; retry with backoff")
	}
	release := sync.OnceFunc(func() { t.units.Release(units) })
	timer := time.AfterFunc(longestTurn, release)
	return func() {
		timer.Stop()
		release()
	}, nil
}
