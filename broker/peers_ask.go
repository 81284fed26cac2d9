package broker

import (
	"context"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
)

// askReplicas sends a request to the leader, and to the next replica whenever one has failed or takes long: a node that
// is cut off looks like a slow one. It returns the first answer that can be decoded.
func askReplicas[T any](ctx context.Context, b *Broker, partition uint16, method uint8, request []byte, decode func([]byte) (T, error)) (answer T, err error) {
	type reply struct {
		answer T
		err    error
	}
	nodes := b.leaders.Replicas(partition)
	replies := make(chan reply, len(nodes))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	hedge := time.NewTicker(remoteHedge)
	defer hedge.Stop()
	err = protocol.NoLeader.Errorf("partition %d has no reachable replica", partition)
	for waits := 0; waits > 0 || len(nodes) > 0; {
		if len(nodes) > 0 {
			node := nodes[0]
			nodes = nodes[1:]
			waits++
			wg.Go(func() {
				var got reply
				text, err := b.askReplica(ctx, node, partition, method, request)
				if got.err = err; err == nil {
					got.answer, got.err = decode(text)
				}
				replies <- got
			})
		}
		select {
		case got := <-replies:
			if got.err == nil {
				return got.answer, nil
			}
			waits--
			err = got.err
		case <-hedge.C:
		}
	}
	return answer, err
}

// askReplica sends a request to one node. If that is the leader, it stops waiting once another node leads.
func (b *Broker) askReplica(ctx context.Context, node string, partition uint16, method uint8, request []byte) ([]byte, error) {
	if leader, known := b.Leader(partition); known && leader == node {
		var done context.CancelFunc
		ctx, done = b.leaders.WhileLeads(ctx, partition, node, false)
		defer done()
	}
	return b.options.Peers.Call(ctx, node, method, request)
}

// serveRead responds to another node's request for events.
func (b *Broker) serveRead(ctx context.Context, req []byte) ([]byte, error) {
	return b.hub.ServeRead(ctx, req)
}
