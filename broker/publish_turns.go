package broker

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	largeBatchBytes = 32 << 10    // from which a batch needs a turn
	turnsPart       = 24          // of the node's memory limit, for the large batches that it has under way
	turnUnits       = 1 << 16     // into which that part is divided, since the limit can change
	longestTurn     = time.Second // after which a batch no longer counts, so that a stuck partition does not stop the others
)

// turns limits the bytes of the large batches that a node has under way, for all partitions together. Every replica copies
// each of them several times.
type turns struct{ units *semaphore.Weighted }

func newTurns() turns { return turns{semaphore.NewWeighted(turnUnits)} }

// take waits until a batch fits under a memory limit, where 0 is none. The caller calls end after its attempt.
func (t turns) take(ctx context.Context, batchBytes int, memoryLimit int64) (end func(), err error) {
	if batchBytes < largeBatchBytes || memoryLimit == 0 {
		return func() {}, nil
	}
	units := min(turnUnits, int64(batchBytes)*turnsPart*turnUnits/memoryLimit)
	err = t.units.Acquire(ctx, units)
	if err != nil {
		return nil, err
	}
	release := sync.OnceFunc(func() { t.units.Release(units) })
	timer := time.AfterFunc(longestTurn, release)
	return func() {
		timer.Stop()
		release()
	}, nil
}
