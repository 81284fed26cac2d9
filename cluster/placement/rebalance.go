package placement

import (
	"slices"
)

// Rebalance returns placements with replicas and leaders spread evenly over the
// usable nodes and zones, in as few moves as possible. It copies data, so only
// an operator asks for it.
func Rebalance(nodes []Candidate, parts []PartitionView, gone map[string]bool) []PartitionView {
	next := slices.Clone(parts)
	moveAll(nodes, next, gone)
	return changedParts(parts, evenLeads(nodes, next, gone, nil))
}

// Move is a partition after one of its replicas has moved.
type Move struct {
	PartitionView
	To string // the node that gains the replica
}

// Moves returns the replica moves of [Rebalance] in order. A caller can apply only the first and ask again: each move
// spreads a partition over zones or evens the load, so that ends.
func Moves(nodes []Candidate, parts []PartitionView, gone map[string]bool) []Move {
	return moveAll(nodes, slices.Clone(parts), gone)
}

// moveAll applies the moves to parts.
func moveAll(nodes []Candidate, parts []PartitionView, gone map[string]bool) (moves []Move) {
	for _, find := range []func([]Candidate, []PartitionView, map[string]bool) (int, []string){moveApart, moveOne} {
		for at, replicas := find(nodes, parts, gone); replicas != nil; at, replicas = find(nodes, parts, gone) {
			added := slices.IndexFunc(replicas, func(id string) bool { return !slices.Contains(parts[at].Replicas, id) })
			parts[at].Replicas = replicas
			moves = append(moves, Move{parts[at], replicas[added]})
		}
	}
	return moves
}

// Transfer makes a replica's node the preferred leader of a partition, and
// spreads the other leaders, so that the choice lasts.
func Transfer(nodes []Candidate, parts []PartitionView, gone map[string]bool, id uint16, to string) []PartitionView {
	next := slices.Clone(parts)
	for i, part := range next {
		if at := slices.Index(part.Replicas, to); part.ID == id && at >= 0 {
			next[i] = withLead(part, at)
		}
	}
	return changedParts(parts, evenLeads(nodes, next, gone, &id))
}

// moveApart finds a replica to move to a zone that has fewer of its partition. Each move lowers the crowding, so this ends.
func moveApart(nodes []Candidate, parts []PartitionView, gone map[string]bool) (at int, replicas []string) {
	p := newPlacement(nodes, parts, gone)
	for i, part := range parts {
		to, ok := p.best(part.Replicas)
		if !ok || p.isReplacing(part) {
			continue
		}
		most := -1 // replicas of the node that gives one away
		for place, from := range part.Replicas {
			moved := slices.Clone(part.Replicas)
			moved[place] = to
			if p.load[from] > most && p.crowding(moved) < p.crowding(part.Replicas) {
				most, replicas = p.load[from], moved
			}
		}
		if replicas != nil {
			return i, replicas
		}
	}
	return 0, nil
}

// moveOne finds a replica to move to a node that holds at least two fewer. Each
// move evens the load, so this ends.
func moveOne(nodes []Candidate, parts []PartitionView, gone map[string]bool) (at int, replicas []string) {
	p := newPlacement(nodes, parts, gone)
	byLoad := slices.Clone(p.order)
	slices.SortStableFunc(byLoad, func(a, b string) int { return p.load[a] - p.load[b] })
	for _, to := range byLoad {
		for _, from := range slices.Backward(byLoad) {
			if p.load[from]-p.load[to] < 2 {
				break
			}
			for i, part := range parts {
				place := slices.Index(part.Replicas, from)
				if place < 0 || p.isReplacing(part) || slices.Contains(part.Replicas, to) {
					continue
				}
				moved := slices.Clone(part.Replicas)
				moved[place] = to
				if p.crowding(moved) <= p.crowding(part.Replicas) {
					return i, moved
				}
			}
		}
	}
	return 0, nil
}

// isReplacing reports whether [Place] has yet to finish a partition. Its zones are not final until then.
func (p *placement) isReplacing(part PartitionView) bool {
	return slices.ContainsFunc(part.Replicas, func(id string) bool { return p.gone[id] })
}

// crowding counts the pairs of replicas that share a zone.
func (p *placement) crowding(replicas []string) (pairs int) {
	inZone := map[string]int{}
	for _, id := range replicas {
		pairs += inZone[p.nodes[id].Zone]
		inZone[p.nodes[id].Zone]++
	}
	return pairs
}

// evenLeads spreads the leaders of all partitions except fixed.
func evenLeads(nodes []Candidate, parts []PartitionView, gone map[string]bool, fixed *uint16) []PartitionView {
	for {
		free := parts
		if fixed != nil {
			free = slices.DeleteFunc(slices.Clone(parts), func(p PartitionView) bool { return p.ID == *fixed })
		}
		changed := newPlacement(nodes, parts, gone).spreadLeaders(free)
		if changed == nil {
			return parts
		}
		parts = slices.Clone(parts)
		for _, c := range changed {
			parts[slices.IndexFunc(parts, func(p PartitionView) bool { return p.ID == c.ID })] = c
		}
	}
}

func changedParts(before, after []PartitionView) (changed []PartitionView) {
	for i, part := range after {
		if !slices.Equal(part.Replicas, before[i].Replicas) {
			changed = append(changed, part)
		}
	}
	return changed
}
