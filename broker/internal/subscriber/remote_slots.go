package subscriber

import (
	"context"
	"errors"
	"sync"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// maxRemoteReads limits a node's concurrent reads of one partition on other nodes. Each response can take a few MiB on
// both sides.
const maxRemoteReads = 32

// readSlots has a semaphore per partition, so that an unreachable one does not delay the others.
type readSlots struct{ byPartition sync.Map }

// read sends a query when a slot is free, and pauses after an error. A start at the latest event returns no backlog, so
// its first attempt needs no slot.
func (s *readSlots) read(ctx context.Context, h *Hub, q *remoteQuery, isRetry bool) (Response, error) {
	release := func() {}
	if isRetry || wire.StartKind(q.start) != wire.StartLatest {
		found, _ := s.byPartition.LoadOrStore(q.partition, make(chan struct{}, maxRemoteReads))
		slots := found.(chan struct{})
		select {
		case slots <- struct{}{}:
			release = func() { <-slots }
			ctx = h.node.Running // the other node responds even if the subscriber has left, so the slot stays taken
		case <-ctx.Done():
			return Response{}, ctx.Err()
		}
	}
	response, err := h.node.Read(ctx, q.partition, q.append(nil))
	switch {
	case err == nil:
		release()
	case concernsOneQuery(err):
		release()
		sleep.For(ctx, remoteRetry)
	default: // the slots limit the rate of retries, whatever the number of subscribers
		sleep.For(ctx, remoteRetry)
		release()
	}
	return response, err
}

// concernsOneQuery reports whether a replica has refused a read for a reason that other reads need not share, such as a
// damaged record.
func concernsOneQuery(err error) bool {
	e, ok := errors.AsType[*protocol.Error](err)
	return ok && (e.Code == protocol.Internal || e.Code == protocol.BadRequest)
}

// Readable reports whether another node serves reads of a partition. It tries one at the end of the log.
func (h *Hub) Readable(ctx context.Context, partition uint16) bool {
	q := remoteQuery{
		partition: partition, selectors: []string{"**"}, seen: []uint64{0}, start: byte(wire.StartLatest), limit: 1,
		splits: uint8(len(h.node.Catalog().Splits)),
	}
	_, err := h.node.Read(ctx, partition, q.append(nil))
	return err == nil
}
