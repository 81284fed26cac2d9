package node

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/raftstore"
)

// pacer allows something once in transferPeriod.
type pacer struct{ last atomic.Int64 }

func (p *pacer) due(now time.Time) bool {
	last := p.last.Load()
	return now.UnixNano()-last >= int64(transferPeriod) && p.last.CompareAndSwap(last, now.UnixNano())
}

// drainers are nodes that have announced that they give their leaders away.
// Gossip is slower; until then leaders could be handed back to them.
type drainers struct {
	mu      sync.Mutex           // guards started
	started map[string]time.Time // node: the start of the process that drains
}

// note records such an announcement. It ignores a process that was started at
// another time than the known node, which may be a copy of its data.
func (d *drainers) note(node cluster.Node, process []byte) {
	if started, n := binary.Varint(process); n > 0 && started != node.Started.UnixNano() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.started == nil {
		d.started = map[string]time.Time{}
	}
	d.started[node.ID] = node.Started
}

// has reports whether the node is draining. A restart ends that.
func (d *drainers) has(node cluster.Node) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	started, ok := d.started[node.ID]
	return ok && started.Equal(node.Started)
}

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
		n.gossip.Drain()
		drained, done := context.WithCancel(ctx)
		var wg sync.WaitGroup
		if ctx.Err() == nil {
			n.log.Info("node drains", "node", n.cfg.NodeName)
			n.askAll(ctx, askTimeout, methodDraining, binary.AppendVarint(nil, n.gossip.Self().Started.UnixNano()))
			n.handAllOver(ctx)
			wg.Go(func() {
				for broker.Pause(drained, retryPause) { // the node may come to lead again
					n.handAllOver(drained)
				}
			})
			n.giveNotice(ctx)
			n.drainWebhooks(ctx)
		}
		if err := n.edge.Shutdown(ctx); err != nil && !errors.Is(err, context.Canceled) {
			n.log.Warn("disconnected the clients that remained at the drain timeout", "err", err)
		}
		done()
		wg.Wait()
		if ctx.Err() == nil {
			if err := n.gossip.Leave(ctx); err != nil {
				n.log.Debug("could not notify the other nodes of the shutdown", "err", err)
			}
		}
		(&downgradeGuard{n: n}).check() // for what was applied since the last pass
		n.close()
	})
}

// giveNotice keeps serving until load balancers have noticed that the node is
// no longer ready.
func (n *Node) giveNotice(ctx context.Context) {
	limit, cancel := context.WithTimeout(ctx, noticeLimit)
	defer cancel()
	tick := time.NewTicker(catchUpPeriod)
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
		case peer.State == cluster.StateDraining || peer.State.Alive() && n.draining.has(peer):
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

// handAllOver hands over all partitions that this node leads, so that
// publishing continues without an election.
func (n *Node) handAllOver(ctx context.Context) {
	var wg sync.WaitGroup
	for _, g := range n.led() {
		wg.Go(func() { n.change(ctx, g, "hand over", "", n.transfer(g)) })
	}
	wg.Wait()
}

// led returns the groups that this node leads and another node could lead.
func (n *Node) led() (list []*raftstore.Group) {
	groups := []*raftstore.Group{n.catalogGroup}
	for _, r := range n.groups.all() {
		groups = append(groups, r.Group)
	}
	for _, g := range groups {
		others := slices.ContainsFunc(g.Replicas(), func(r raftstore.Replica) bool { return r.Voter && r.NodeID != n.dir.NodeID })
		if others && g.IsLeader() {
			list = append(list, g)
		}
	}
	return list
}
