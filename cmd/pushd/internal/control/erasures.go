package control

import (
	"context"
	"slices"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cmd/pushd/datadir"
	"github.com/pushd/pushd/protocol/internode"
)

// HasErased reports whether this node knows that its cluster has erased an event.
func (n *Controller) HasErased() bool { return internode.ErasedEvents.In(ProtocolFloor(n.dir)) }

func (n *Controller) storesErasures() bool {
	return slices.ContainsFunc(n.groups.ids(), func(p uint16) bool { return broker.ErasuresOf(n.broker, p) > 0 })
}

// hasLeadersErasures reports whether a replica has the erasures that its leader had after r.doubted. They take no
// position, so a node that was away could otherwise serve what they have erased until it has its snapshot.
func (n *Controller) hasLeadersErasures(ctx context.Context, r *replica) bool {
	if !n.HasErased() && !n.isFloorOfAny(internode.ErasedEvents) { // a full disk may have kept this node from noting it
		return true
	}
	if r.erasuresDue == nil {
		leader, _ := r.Leader()
		if leader == r.self {
			return r.Established(ctx) == nil
		}
		theirs, _ := n.reportOf(ctx, leader)
		g, led := leaderReport([]report{theirs}, datadir.GroupOf(r.partition))
		if !led || !g.Current {
			return false
		}
		r.erasuresDue = &g.Erasures
	}
	return broker.ErasuresOf(n.broker, r.partition) >= *r.erasuresDue
}
