package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// handOverPatience is the longest that one attempt to write waits for a leader with a full disk to hand its partition over.
const handOverPatience = 2 * time.Second

// awaitHandOver returns the error of a write. Backlogs may fill this node's disk while a quorum has room. If the disk refused
// the write, and another replica takes over or space is freed meanwhile, it returns [ErrNotLeader] instead, so that the write
// is retried.
func (b *batcher) awaitHandOver(ctx context.Context, err error) error {
	if err == nil || protocol.CodeOf(err) != protocol.DiskFull {
		return err
	}
	log, disk := b.log, b.log.Disk()
	if disk == nil {
		return err
	}
	for began := time.Now(); log.IsLeader() && log.Writable() != nil; {
		free, minimum := disk.QuorumSpace() // both are zero until the other disks are known
		late := time.Since(began) >= handOverPatience
		if free < minimum+minimum/10 || late && minimum == 0 {
			return err
		}
		if late || !sleep.For(ctx, retryPause) {
			break // the entry may also carry the writes of callers that can still retry
		}
	}
	return retryable(err)
}

// retryable turns a full disk's refusal into [ErrNotLeader]. It keeps the text, but not the code, which would be final.
func retryable(refusal error) error { return fmt.Errorf("%w: %v", ErrNotLeader, refusal) }
