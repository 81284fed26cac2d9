package placement

import (
	"cmp"
	"slices"
)

// maxVoters of the catalog: more slow every change of it, and add no safety worth that.
const maxVoters = 5

// Catalog returns the nodes that should hold the catalog. The first voters of
// them are to vote. All nodes that live or will return hold it. replicas are the
// present ones, true for those with a vote; these come first, so that votes do
// not move without need. They do move if the catalog then survives the loss of any zone.
func Catalog(nodes []Candidate, replicas, gone map[string]bool) (members []string, voters int) {
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	var voting, full, down, others []Candidate
	for _, n := range nodes {
		_, holds := replicas[n.ID]
		switch {
		case gone[n.ID] && !n.Alive:
		case replicas[n.ID] && !gone[n.ID] && n.Role != RoleEdge:
			voting = append(voting, n)
		case n.Role == RoleEdge || gone[n.ID]:
			if n.Alive || holds {
				others = append(others, n)
			}
		case !n.Alive:
			down = append(down, n)
		default:
			full = append(full, n)
		}
	}
	voters = votesAmong(len(voting) + len(full) + len(down))
	for count := voters; count >= 3; count -= 2 { // with most nodes in one zone, three votes may do what five cannot
		if chosen, rest := acrossZones(slices.Concat(voting, full), count); len(chosen) == count {
			voting, full, voters = chosen, rest, count
			break
		}
	}
	for len(full) > 0 && len(voting) < voters {
		at := nextZone(voting, full)
		voting = append(voting, full[at])
		full = slices.Delete(full, at, at+1)
	}
	later := max(0, min(len(down), voters-len(voting)))
	voting = append(voting, down[:later]...)
	down = slices.DeleteFunc(down[later:], func(n Candidate) bool { _, holds := replicas[n.ID]; return !holds })
	for _, n := range slices.Concat(voting, full, down, others) {
		members = append(members, n.ID)
	}
	return members, voters
}

// acrossZones chooses up to count nodes, the first ones if it can, so that no zone has half of that count. A node
// without a zone may be in any.
func acrossZones(nodes []Candidate, count int) (chosen, rest []Candidate) {
	inZone := map[string]int{}
	for _, n := range nodes {
		if len(chosen) < count && n.Zone != "" && inZone[n.Zone] < count/2 {
			chosen = append(chosen, n)
			inZone[n.Zone]++
		} else {
			rest = append(rest, n)
		}
	}
	return chosen, rest
}

// votesAmong returns how many of nodes vote. Above two, an even number of voters
// tolerates no more failures than one fewer.
func votesAmong(nodes int) int {
	switch {
	case nodes <= 2:
		return nodes
	case nodes < maxVoters:
		return 3
	}
	return maxVoters
}

// nextZone returns the candidate whose zone has the fewest nodes.
func nextZone(nodes, candidates []Candidate) (best int) {
	inZone := map[string]int{}
	for _, n := range nodes {
		inZone[n.Zone]++
	}
	for i, n := range candidates {
		if inZone[n.Zone] < inZone[candidates[best].Zone] {
			best = i
		}
	}
	return best
}
