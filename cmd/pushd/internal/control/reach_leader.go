package control

import (
	"context"
	"slices"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/raftstore"
)

// A leader replicates over connections that it makes itself, so Raft keeps one whose peer port is closed. But no other node
// can forward a request to it.

// leaveClosedPort hands a group over if one of its voters cannot call this node. It returns false if none would do better.
// It moves a group at most once in a round of probes, since a successor with outdated results would hand it straight back.
func (n *Controller) leaveClosedPort(ctx context.Context, g *raftstore.Group, successors []string) bool {
	if _, cameBack := n.reach.handedOver.Load(g.ID()); cameBack {
		return false
	}
	self := n.dir.NodeID
	voters := votersOf(g)
	others := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id == self || !n.responds(id) })
	if 2*len(others) <= len(voters) || !slices.ContainsFunc(others, func(id string) bool { return n.reach.blocked(id, self) }) {
		return false
	}
	successors = slices.DeleteFunc(slices.Clone(successors), func(id string) bool { return !slices.Contains(others, id) })
	slices.SortStableFunc(successors, func(a, b string) int { return n.reach.failures(a, self) - n.reach.failures(b, self) })
	id := n.handToFirst(ctx, g, successors, n.fitToLead(ctx, g, others...), n.transferWithin(g, yieldDrain))
	if id != "" {
		n.reach.handedOver.Store(g.ID(), true)
		n.log.Warn("leadership transferred, because other nodes cannot call this one", groupAttr(g), "node", n.nodeName(id))
	}
	return id != ""
}

// deposeUncallable replaces a leader that most storage nodes cannot call, unless it hands over promptly. It never learns of
// the fault if its own calls hang too, as on a path that drops large packets but passes heartbeats.
func (n *Controller) deposeUncallable(ctx context.Context, others []cluster.Node) {
	if !sleep.For(ctx, 2*yieldDrain) {
		return
	}
	self := n.dir.NodeID
	// most reports whether a condition holds for a majority of the storage nodes, which include this one.
	most := func(holds func(id string) bool) bool {
		count := 0
		if holds(self) {
			count++
		}
		for _, other := range others {
			if holds(other.ID) {
				count++
			}
		}
		return 2*count > len(others)+1
	}
	// A node that does not respond cannot report its failures, so it counts as unable to call.
	if most(func(id string) bool { return n.reach.blocked(id, self) || n.reach.blocked(self, id) }) {
		return // this node could be deposed in turn
	}
	for _, leader := range others {
		cannotCall := func(id string) bool { return n.reach.blocked(id, leader.ID) }
		if cannotCall(self) && most(cannotCall) && n.store().ChallengeLeader(leader.ID) {
			n.log.Warn("most nodes cannot call a leader; failing over", "node", leader.Name)
		}
	}
}

// connected reports whether a node and each of some others can call each other.
func (n *Controller) connected(id string, others []string) bool {
	return !slices.ContainsFunc(others, func(other string) bool { return n.reach.blocked(id, other) || n.reach.blocked(other, id) })
}

func votersOf(g *raftstore.Group) (ids []string) {
	for _, r := range g.Replicas() {
		if r.Voter {
			ids = append(ids, r.NodeID)
		}
	}
	return ids
}

// isQuorum reports whether a condition holds for most of a group's voters.
func isQuorum(g *raftstore.Group, holds func(id string) bool) bool {
	voters := votersOf(g)
	failing := slices.DeleteFunc(slices.Clone(voters), holds)
	return 2*len(failing) < len(voters)
}
