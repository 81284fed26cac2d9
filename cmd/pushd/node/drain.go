package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
)

// probes records who asks whether the node is ready.
type probes struct {
	mu      sync.Mutex // guards what follows
	last    time.Time
	gap     time.Duration // between the last two
	refused int           // since the node is stopping
}

func (p *probes) note(refused bool, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		p.gap = now.Sub(p.last)
	}
	p.last = now
	if refused {
		p.refused++
	}
}

// waiting reports whether a load balancer that probes regularly may not have
// noticed yet that the node stops.
func (p *probes) waiting(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused < noticeProbes && now.Sub(p.last) < 3*p.gap
}

// Stop drains the node: it stops being ready, hands over its leaders, tells
// clients to reconnect elsewhere, and closes everything. It stays a member of
// the cluster. When ctx ends, Stop no longer waits.
func (n *Node) Stop(ctx context.Context) {
	n.once.Do(func() {
		n.stopping.Store(true)
		n.broker.SuspendCommitInterval()
		n.control.BeginDrain()
		drained, done := context.WithCancel(ctx)
		var wg sync.WaitGroup
		if ctx.Err() == nil {
			n.log.Info("node drains", "node", n.cfg.NodeName)
			wg.Go(func() { n.drainWebPush(ctx) })
			n.control.AnnounceDrain(ctx)
			n.control.HandAllOver(ctx)
			wg.Go(func() {
				for broker.Pause(drained, handOverPause) { // the node may come to lead again
					n.control.HandAllOver(drained)
				}
			})
			n.giveNotice(ctx)
			n.drainWebhooks(ctx)
		}
		if err := n.edge.Shutdown(ctx); err != nil && !errors.Is(err, context.Canceled) {
			n.log.Warn("disconnected the clients that remained at the drain timeout", "err", err)
		}
		n.broadcaster.flush(ctx)
		done()
		wg.Wait()
		if ctx.Err() == nil {
			if err := n.gossip.Leave(ctx); err != nil {
				n.log.Debug("could not notify the other nodes of the shutdown", "err", err)
			}
		}
		n.control.GuardDowngrade() // for what was applied since the last pass
		n.close()
	})
}

// giveNotice keeps serving until load balancers have noticed that the node is
// no longer ready.
func (n *Node) giveNotice(ctx context.Context) {
	limit, cancel := context.WithTimeout(ctx, noticeLimit)
	defer cancel()
	tick := time.NewTicker(noticeLook)
	defer tick.Stop()
	for n.probes.waiting(time.Now()) {
		select {
		case <-limit.Done():
			return
		case <-tick.C:
		}
	}
}

// drainWindow returns over how long to spread the readers' reconnects. Each
// other node accepts a fixed number a second, shared by all nodes that drain at
// the same time.
func (n *Node) drainWindow(readers int) time.Duration {
	draining, staying := 1, 0
	for _, peer := range n.gossip.Nodes() {
		switch {
		case peer.ID == n.dir.NodeID:
		case n.control.Draining(peer):
			draining++
		case peer.State.Alive():
			staying++
		}
	}
	if staying == 0 {
		return 0 // there is nowhere to go
	}
	window := time.Duration(readers) * time.Second * time.Duration(draining) / time.Duration(moveRate*staying)
	return min(window, n.reloadable().DrainTimeout*3/4)
}
