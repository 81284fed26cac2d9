package control

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/health"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

const electionLook = time.Second // between the statuses that follow an election

// elections times an election in progress. One status cannot tell a leadership transfer from an election that keeps
// failing, and the next request may come much later, during another one. So once a request has seen an election, the node
// watches it to its end.
type elections struct {
	since atomic.Pointer[time.Time] // nil: there is none
	seen  chan struct{}             // capacity 1
}

// Status returns the state of the cluster, as seen by this node and those that
// answer within a second, with the verdict on its health. It serves GET /v1/cluster.
func (n *Controller) Status(ctx context.Context) protocol.ClusterStatus {
	s := n.status(ctx)
	var waited time.Duration
	if since := n.elections.since.Load(); since != nil {
		waited = time.Since(*since)
	}
	h := health.After(&s, waited)
	if h.Electing {
		notify(n.elections.seen)
	}
	s.Health = h.Verdict()
	return s
}

// watchElections times the elections that Status has seen, until ctx ends.
func (n *Controller) watchElections(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.elections.seen:
		}
		began := time.Now()
		for health.Of(new(n.status(ctx))).Electing {
			if n.elections.since.Store(&began); !sleep.For(ctx, electionLook) {
				return
			}
		}
		n.elections.since.Store(nil)
	}
}
