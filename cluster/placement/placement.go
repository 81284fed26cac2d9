package placement

import (
	"cmp"
	"maps"
	"slices"
)

// Candidate is a node as placement sees it.
type Candidate struct {
	ID, Zone, Role  string
	Alive, Draining bool
}

// PartitionView says where a partition should be. The first replica should
// lead.
type PartitionView struct {
	ID       uint16
	Replicas []string
}

// RoleEdge nodes serve clients and hold no replicas.
const RoleEdge = "edge"

// Place returns the partitions whose replicas should change. Each gets rf
// replicas on the nodes that hold fewest, spread over zones; nodes in gone are
// replaced; leaders are spread evenly once nothing else is to do. A call
// changes at most one replica of a partition, and never reduces its living
// replicas. If nothing should change, it returns nothing, so repeated calls
// converge.
func Place(nodes []Candidate, parts []PartitionView, gone map[string]bool, rf int) []PartitionView {
	p := newPlacement(nodes, parts, gone)
	changed := map[uint16]PartitionView{}
	for _, part := range parts {
		if next, ok := p.step(part, rf); ok {
			changed[part.ID] = next
		}
	}
	if len(changed) == 0 {
		return p.spreadLeaders(parts)
	}
	out := make([]PartitionView, 0, len(changed))
	for _, part := range parts {
		if next, ok := changed[part.ID]; ok {
			out = append(out, next)
		}
	}
	return out
}

type placement struct {
	nodes map[string]Candidate
	order []string // usable nodes, by id
	fit   []string // nodes that may hold replicas, now or once they are up again
	gone  map[string]bool
	load  map[string]int // replicas
	leads map[string]int
}

func newPlacement(nodes []Candidate, parts []PartitionView, gone map[string]bool) *placement {
	p := &placement{nodes: map[string]Candidate{}, gone: gone, load: map[string]int{}, leads: map[string]int{}}
	for _, n := range nodes {
		p.nodes[n.ID] = n
		if n.Role == RoleEdge || gone[n.ID] {
			continue
		}
		p.fit = append(p.fit, n.ID)
		if n.Alive && !n.Draining {
			p.order = append(p.order, n.ID)
		}
	}
	slices.Sort(p.order)
	for _, part := range parts {
		for i, id := range part.Replicas {
			p.load[id]++
			if i == 0 {
				p.leads[id]++
			}
		}
	}
	return p
}

// step adds a replica if too few of them last, or removes one on a gone node if
// there are enough others. Without the removal, a shrinking cluster would keep
// the votes of nodes that left.
func (p *placement) step(part PartitionView, rf int) (PartitionView, bool) {
	lasting := 0
	for _, id := range part.Replicas {
		if !p.gone[id] {
			lasting++
		}
	}
	if lasting < rf && slices.ContainsFunc(p.fit, func(id string) bool { return !slices.Contains(part.Replicas, id) }) {
		if id, ok := p.best(part.Replicas); ok {
			p.load[id]++
			part.Replicas = append(slices.Clone(part.Replicas), id)
			return part, true
		}
		return part, false
	}
	for i, id := range part.Replicas {
		if p.gone[id] {
			part.Replicas = slices.Delete(slices.Clone(part.Replicas), i, i+1)
			return part, true
		}
	}
	return part, false
}

// best returns the usable node without a replica that shares its zone with the
// fewest lasting replicas and holds the fewest itself.
func (p *placement) best(replicas []string) (best string, ok bool) {
	inZone := map[string]int{}
	for _, id := range replicas {
		if !p.gone[id] {
			inZone[p.nodes[id].Zone]++
		}
	}
	for _, id := range p.order {
		if slices.Contains(replicas, id) {
			continue
		}
		if !ok || cmp.Or(cmp.Compare(inZone[p.nodes[id].Zone], inZone[p.nodes[best].Zone]), cmp.Compare(p.load[id], p.load[best])) < 0 {
			best, ok = id, true
		}
	}
	return best, ok
}

// spreadLeaders moves one partition's leader from a node with many leaders to
// one with at least two fewer. If no partition is on both, it swaps leaders
// over nodes between them.
func (p *placement) spreadLeaders(parts []PartitionView) []PartitionView {
	sources := slices.Collect(maps.Keys(p.leads))
	slices.SortFunc(sources, func(a, b string) int {
		return cmp.Or(cmp.Compare(p.leads[b], p.leads[a]), cmp.Compare(a, b))
	})
	for _, source := range sources {
		if path := p.shortestRelief(parts, source); path != nil {
			return path
		}
	}
	return nil
}

// relief is one step of such a chain: a node takes over a partition's leader
// from the previous one.
type relief struct {
	from string
	part PartitionView // with its lead moved
}

// shortestRelief finds the shortest chain by breadth-first search.
func (p *placement) shortestRelief(parts []PartitionView, source string) []PartitionView {
	reached := map[string]relief{source: {}}
	for queue := []string{source}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		for _, part := range parts {
			if len(part.Replicas) == 0 || part.Replicas[0] != from {
				continue
			}
			for at, id := range part.Replicas {
				if _, seen := reached[id]; seen || !slices.Contains(p.order, id) {
					continue
				}
				reached[id] = relief{from, withLead(part, at)}
				if p.leads[id] <= p.leads[source]-2 {
					return reliefPath(reached, source, id)
				}
				queue = append(queue, id)
			}
		}
	}
	return nil
}

func withLead(part PartitionView, at int) PartitionView {
	part.Replicas = slices.Clone(part.Replicas)
	part.Replicas[0], part.Replicas[at] = part.Replicas[at], part.Replicas[0]
	return part
}

func reliefPath(reached map[string]relief, source, id string) (path []PartitionView) {
	for id != source {
		path = append(path, reached[id].part)
		id = reached[id].from
	}
	slices.Reverse(path)
	return path
}
