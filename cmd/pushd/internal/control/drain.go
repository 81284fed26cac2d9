package control

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cmd/pushd/datadir"
	"github.com/pushd/pushd/raftstore"
)

// pacer allows something once in transferPeriod.
type pacer struct{ last atomic.Pointer[time.Time] }

func (p *pacer) due(now time.Time) bool {
	last := p.last.Load()
	return (last == nil || now.Sub(*last) >= transferPeriod) && p.last.CompareAndSwap(last, &now)
}

// noteDraining records that a node has announced that it gives its leaders away. Gossip is slower; until then leaders
// could be handed back to it. It ignores a process that was started at another time than the known node, which may be a
// copy of its data.
func (n *Controller) noteDraining(node cluster.Node, process []byte) {
	if started, size := binary.Varint(process); size > 0 && started != node.Started.UnixNano() {
		return
	}
	n.draining.add(node)
}

// BeginDrain makes the node only give away what it leads, and tells gossip.
func (n *Controller) BeginDrain() {
	n.stopping.Store(true)
	n.gossip.Drain()
}

// AnnounceDrain tells the other nodes directly, so that they transfer no leadership to this one.
func (n *Controller) AnnounceDrain(ctx context.Context) {
	n.peers.AskAll(ctx, askTimeout, methodDraining, binary.AppendVarint(nil, n.gossip.Self().Started.UnixNano()))
}

// Draining reports whether a node has announced its drain, by gossip or directly.
func (n *Controller) Draining(peer cluster.Node) bool {
	return peer.State == cluster.StateDraining || peer.State.Alive() && n.draining.has(peer)
}

// HandAllOver hands over all partitions that this node leads, so that
// publishing continues without an election. The voter with the most entries takes over, unless some voter's disk or link is slow.
func (n *Controller) HandAllOver(ctx context.Context) {
	led := n.led()
	if len(led) == 0 {
		return
	}
	slow := n.slowPeers(ctx)
	var wg sync.WaitGroup
	for _, g := range led {
		wg.Go(func() {
			if slices.ContainsFunc(votersOf(g), func(id string) bool { return slow[id] }) {
				n.resign(ctx, wantedReplicas{group: g, fit: n.fitToLead(ctx, g), transfer: n.transfer(g)}, votersOf(g))
			} else {
				n.change(ctx, g, "hand over", "", n.transfer(g))
			}
		})
	}
	wg.Wait()
}

// slowPeers asks the other storage nodes whether their disks or links are slow. One that responds late keeps its last reading.
func (n *Controller) slowPeers(ctx context.Context) map[string]bool {
	slow, living := map[string]bool{}, n.livingStorage()
	for _, node := range living {
		slow[node.ID] = node.ID != n.dir.NodeID && (n.stalls.of(node.ID).For > 0 || n.throttled.has(node))
	}
	for _, r := range decodeReports(report{}, n.peers.Ask(ctx, askTimeout, living, methodReport, []byte(onlyDisk))) {
		slow[r.Node] = r.isSlow()
	}
	return slow
}

// led returns the groups that this node leads and another node could lead.
func (n *Controller) led() (list []*raftstore.Group) {
	for _, g := range n.allGroups() {
		others := slices.ContainsFunc(g.Replicas(), func(r raftstore.Replica) bool { return r.Voter && r.NodeID != n.dir.NodeID })
		if others && g.IsLeader() {
			list = append(list, g)
		}
	}
	return list
}

// transfer hands over a group's leadership after its webhooks have paused, so
// that the next leader sends nothing twice.
func (n *Controller) transfer(g *raftstore.Group) func(ctx context.Context, to string) error {
	return n.transferWithin(g, ChangeTimeout/2)
}

// transferWithin is transfer with a limit on the wait for deliveries. Those that take longer are repeated.
func (n *Controller) transferWithin(g *raftstore.Group, limit time.Duration) func(ctx context.Context, to string) error {
	return func(ctx context.Context, to string) error {
		defer n.broker.SuspendCommitInterval()()
		if g.ID() == datadir.CatalogGroup {
			return g.TransferLeadership(ctx, to)
		}
		rest, cancel := context.WithTimeout(ctx, limit)
		reopen := n.host.PauseDeliveries(rest, g.ID()-datadir.GroupOf(0))
		cancel()
		err := g.TransferLeadership(ctx, to)
		if err != nil {
			reopen()
		}
		return err
	}
}
