package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/ceiling"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/protocol"
)

// childBytes is what a replica gains at most in a split: a child copies its parent's ids and tombstones.
const childBytes = 8 << 20

// firmState returns the firm state of a partition, by the replica that has most.
func (l layout) firmState(partition uint16) (s ceiling.State) {
	for _, r := range l.reports {
		if g := l.replica(r.Node, partition); g.Memory > s.Firm {
			s = ceiling.State{Firm: g.Memory, Largest: g.Memory, Promised: g.Promised}
		}
	}
	return s
}

// stateOn returns the firm state that a node has once it holds its replicas of some partitions.
func (l layout) stateOn(id string, parts []placement.PartitionView) (s ceiling.State) {
	for _, part := range parts {
		if slices.Contains(part.Replicas, id) {
			s = s.Add(l.firmState(part.ID))
		}
	}
	return s
}

// memoryShortage says why a state would bring a node to a measure, or returns "". A node that reports no limit can hold any.
func (l layout) memoryShortage(id string, s ceiling.State, measure ceiling.Measures) string {
	a := ceiling.Account{State: s, Limits: l.report(id).Memory.Limits}
	if !a.Decide().Has(measure) {
		return ""
	}
	return fmt.Sprintf("node %s would hold %d MiB of state in memory, and its ceiling is %d MiB", l.name(id), mibUp(s.Firm), mibUp(a.Ceiling()))
}

// with returns the layout after some partitions have changed.
func (l layout) with(changes ...placement.PartitionView) layout {
	l.parts = slices.Clone(l.parts)
	for _, part := range changes {
		l.parts[part.ID] = part
	}
	return l
}

// gainers returns the nodes that a change gives a new replica.
func gainers(parts []placement.PartitionView, change placement.PartitionView) []string {
	return slices.DeleteFunc(slices.Clone(change.Replicas), func(id string) bool { return slices.Contains(parts[change.ID].Replicas, id) })
}

func addsReplicas(parts, changes []placement.PartitionView) bool {
	return slices.ContainsFunc(changes, func(change placement.PartitionView) bool { return len(gainers(parts, change)) > 0 })
}

// misfit returns a node that some changes give more replicas than its memory holds, and why; "" if there is none.
func (l layout) misfit(changes ...placement.PartitionView) (id, why string) {
	after := l.with(changes...)
	for _, change := range changes {
		for _, id := range gainers(l.parts, change) {
			if why := l.memoryShortage(id, l.stateOn(id, after.parts), ceiling.RefuseReplicas); why != "" {
				return id, why
			}
		}
	}
	return "", ""
}

// checkMemory refuses an operator's changes if a node lacks the memory for them.
func (l layout) checkMemory(changes []placement.PartitionView) error {
	if _, why := l.misfit(changes...); why != "" {
		return protocol.MemoryFull.Errorf("not enough memory, so nothing was changed: %s; add memory or raise --memory-ceiling", why)
	}
	return nil
}

// withinMemory redirects the changes of [placement.Place] to nodes that have the memory. It drops those that no node has
// the memory for, and says why.
func (l layout) withinMemory(changes []placement.PartitionView, replicas int) (fitting []placement.PartitionView, problems []string) {
	for _, change := range changes {
		change, shortages, ok := l.redirect(change, replicas)
		if !ok {
			problems = append(problems, fmt.Sprintf("partition %d gets no new replica for lack of memory: %s; add memory or a node", change.ID, strings.Join(shortages, "; ")))
			continue
		}
		fitting, l = append(fitting, change), l.with(change)
	}
	return fitting, problems
}

// redirect places a partition again without each node that lacks the memory, until one has it.
func (l layout) redirect(change placement.PartitionView, replicas int) (_ placement.PartitionView, shortages []string, ok bool) {
	nodes := slices.Clone(l.nodes)
	for {
		id, why := l.misfit(change)
		if id == "" {
			return change, nil, true
		}
		shortages = append(shortages, why)
		nodes[slices.IndexFunc(nodes, func(n placement.Candidate) bool { return n.ID == id })].Draining = true // so it gets no replica
		others := placement.Place(nodes, l.parts, l.unfit, replicas)
		i := slices.IndexFunc(others, func(other placement.PartitionView) bool {
			return other.ID == change.ID && len(gainers(l.parts, other)) > 0
		})
		if i < 0 {
			return change, shortages, false
		}
		change = others[i]
	}
}

// placementProblems says, for the status, which partitions lack a replica because no node has the memory.
func (l layout) placementProblems(replicas int) []string {
	_, problems := l.withinMemory(placement.Place(l.nodes, l.parts, l.unfit, replicas), replicas)
	return problems
}

// checkMemoryForSplit refuses a split after which, before any replica moves, a node would be full. Nothing undoes a
// split, so it lacks the margin that a replica has which replaces a lost one.
func (l layout) checkMemoryForSplit(count int) error {
	children := int64(count/len(l.parts) - 1)
	var shortages []string
	for _, n := range l.nodes {
		s := l.stateOn(n.ID, l.parts)
		for _, part := range l.parts {
			if slices.Contains(part.Replicas, n.ID) {
				parent := l.firmState(part.ID)
				s.Firm += children * min(childBytes-parent.Promised, parent.Firm)
				s.Promised += children * parent.Promised
			}
		}
		if why := l.memoryShortage(n.ID, s, ceiling.RefuseGrowth); why != "" {
			shortages = append(shortages, why)
		}
	}
	if len(shortages) > 0 {
		return protocol.MemoryFull.Errorf("not enough memory to split, so nothing was changed: %s; add memory, split into fewer partitions, or add nodes and run 'pushctl partitions rebalance' first", strings.Join(shortages, "; "))
	}
	return nil
}
