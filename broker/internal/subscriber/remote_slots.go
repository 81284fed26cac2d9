package subscriber

import (
	"context"
	"sync"

	"github.com/pushd/pushd/protocol/wire"
)

// maxRemoteReads limits a node's concurrent reads of one partition on other nodes. Each response can take a few MiB on
// both sides.
const maxRemoteReads = 32

// readSlots has a semaphore per partition, so that an unreachable one does not delay the others.
type readSlots struct{ byPartition sync.Map }

// read sends a query when a slot is free. A start at the latest event returns no backlog and needs none.
func (s *readSlots) read(ctx context.Context, h *Hub, q *remoteQuery) (Response, error) {
	if wire.StartKind(q.start) != wire.StartLatest {
		found, _ := s.byPartition.LoadOrStore(q.partition, make(chan struct{}, maxRemoteReads))
		slots := found.(chan struct{})
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			ctx = h.node.Running // the other node responds even if the subscriber has left, so the slot stays taken
		case <-ctx.Done():
			return Response{}, ctx.Err()
		}
	}
	return h.node.Read(ctx, q.partition, q.append(nil))
}
