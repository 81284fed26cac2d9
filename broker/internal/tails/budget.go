// Package tails shares a node's memory among its tails: the newest events that each replica or feed keeps in memory.
//
// The budget is the size of three full tails. Up to its own limit, a tail keeps its equal share of the budget, and
// beyond that the events that are among the node's newest: those after which less than the budget has arrived, in all
// tails together. So idle partitions take nothing from a busy one, and a busy one leaves the others their shares. An
// even load takes one budget, and no load takes more than two.
//
// The budget counts arrivals only, so a tail may drop or replace events without telling it. A tail that receives
// nothing must apply its [Allowance] periodically.
package tails

import "sync/atomic"

// fullTails is how many tails fit into the budget at their own limit.
const fullTails = 3

// Budget is shared by the tails of a node. The zero value is ready, and safe for concurrent use.
type Budget struct {
	members atomic.Int64
	arrived atomic.Int64 // bytes
}

// Stamp is how many bytes had arrived on the node before an event.
type Stamp int64

// Join counts a tail until it calls Leave.
func (b *Budget) Join() { b.members.Add(1) }

// Leave gives a tail's share to the others.
func (b *Budget) Leave() { b.members.Add(-1) }

// Add counts the arrival of an event.
func (b *Budget) Add(bytes int64) Stamp { return Stamp(b.arrived.Add(bytes) - bytes) }

// Allowance returns what a tail with a limit of its own may keep now.
func (b *Budget) Allowance(limitBytes int) Allowance {
	const unlimited = 1 << 60 // keeps the product from overflowing
	total := fullTails * min(int64(limitBytes), unlimited)
	return Allowance{limit: int64(limitBytes), share: total / max(1, b.members.Load()), recent: Stamp(b.arrived.Load() - total)}
}

// Allowance is what a tail may keep at one moment. The zero value allows nothing.
type Allowance struct {
	limit, share int64 // bytes
	recent       Stamp // where the node's newest events begin
}

// Keeps reports whether a tail of a size may keep its oldest event.
func (a Allowance) Keeps(tailBytes int64, oldest Stamp) bool {
	return tailBytes <= a.limit && (tailBytes <= a.share || oldest >= a.recent)
}
