package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// foreignReport is a node of another cluster that a member is in contact with.
type foreignReport struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster"`
	Addr    string `json:"addr"`
	Listed  bool   `json:"listed,omitempty"` // it is in that member's join list
}

func reportForeign(gossip *cluster.Cluster) (list []foreignReport) {
	for _, n := range gossip.JoinList().Foreign() {
		list = append(list, foreignReport{n.Name, n.ClusterID, n.GossipAddr, n.Listed})
	}
	return list
}

// noteForeign adds the nodes of other clusters to a status. Only a listed one or a later recovery degrades the cluster:
// any other may just be looking for a former member whose address was reassigned.
func noteForeign(s *protocol.ClusterStatus, nodes []foreignReport) {
	noted := map[string]bool{}
	for _, n := range nodes {
		if noted[n.Addr] {
			continue
		}
		noted[n.Addr] = true
		text := fmt.Sprintf("node %s at %s belongs to another cluster (%s)", n.Name, n.Addr, n.Cluster)
		if isRecoveryOf(s.ClusterID, n.Cluster) {
			s.Problems = append(s.Problems, text+", a forced recovery that has abandoned this one; a node that restarts while it runs can exit, "+
				"so decide which cluster continues, stop the other, and keep its data directories")
		} else if slices.ContainsFunc(nodes, func(other foreignReport) bool { return other.Addr == n.Addr && other.Listed }) {
			s.Problems = append(s.Problems, text+" but is listed in --join; it may hold events that this cluster lacks, so keep its data directory; "+
				"correct --join, or follow the recovery steps in that node's log")
		} else {
			s.Warnings = append(s.Warnings, text+", which is in contact with this one; check --join and that node's log")
		}
	}
}

// isRecoveryOf reports whether another cluster id has the same origin, and more recoveries.
func isRecoveryOf(own, other string) bool {
	origin, ours := wire.Recoveries(own)
	otherOrigin, theirs := wire.Recoveries(other)
	return origin == otherOrigin && ours < theirs
}

// adviseRebalance warns if a rebalance would move replicas. It is silent while nodes are down or leaving,
// or partitions lack replicas, because placement then changes on its own.
func adviseRebalance(s *protocol.ClusterStatus, current *catalog.Catalog) {
	var parts []placement.PartitionView
	for id, replicas := range current.Partitions {
		if len(replicas) < s.Replicas {
			return
		}
		parts = append(parts, placement.PartitionView{ID: uint16(id), Replicas: replicas})
	}
	var nodes []placement.Candidate
	var empty []string
	holders := slices.Concat(current.Partitions...)
	for _, n := range s.Nodes {
		switch {
		case n.Role == placement.RoleEdge:
			continue
		case n.State != string(cluster.StateAlive):
			return
		case !slices.Contains(holders, n.ID):
			empty = append(empty, n.Name)
		}
		nodes = append(nodes, placement.Candidate{ID: n.ID, Zone: n.Zone, Role: n.Role, Alive: true})
	}
	moves := slices.ContainsFunc(placement.Rebalance(nodes, parts, nil), func(p placement.PartitionView) bool {
		return slices.ContainsFunc(p.Replicas, func(id string) bool { return !slices.Contains(parts[p.ID].Replicas, id) })
	})
	if !moves {
		return
	}
	text := "replicas are unevenly spread over nodes or zones"
	if len(empty) > 0 {
		text = "no replicas are stored on " + strings.Join(empty, ", ")
	}
	s.Warnings = append(s.Warnings, text+"; to redistribute them: pushctl partitions rebalance")
}

// adviseSplit names the storage nodes that lead nothing because there are too few partitions. It is silent while
// nodes are down, and if the replication factor needs them all.
func adviseSplit(s *protocol.ClusterStatus, current *catalog.Catalog) {
	var idle []string
	nodes, target := 0, len(current.Partitions)
	for _, n := range s.Nodes {
		switch {
		case n.Role == placement.RoleEdge:
			continue
		case n.State != string(cluster.StateAlive):
			return
		case !slices.ContainsFunc(current.Partitions, func(replicas []string) bool { return replicas[0] == n.ID }):
			idle = append(idle, n.Name)
		}
		nodes++
	}
	for 0 < target && target < nodes && 2*target <= catalog.MaxPartitions {
		target *= 2
	}
	if nodes > s.Replicas && target > len(current.Partitions) {
		s.Warnings = append(s.Warnings, fmt.Sprintf("idle as leaders: %s (more storage nodes than partitions); to spread writes and replicas over them: pushctl partitions split --to %d",
			strings.Join(idle, ", "), target))
	}
}

// adviseSources warns if nodes have different sources of inbound webhooks. A sender's request then succeeds or fails
// depending on the node that it reaches.
func adviseSources(s *protocol.ClusterStatus, reports []report, name func(id string) string) {
	if groups := disagreement(reports, name, func(r report) string { return r.Sources }); groups != "" {
		s.Warnings = append(s.Warnings, "the nodes' sources differ ("+groups+"); give all nodes the same sources and secrets, and reload them")
	}
}

// adviseWebPushKeys warns if nodes have different VAPID keys. Push services refuse a message that is signed with another
// key than the browser has subscribed with. A node without a key sends nothing, which does no harm.
func adviseWebPushKeys(s *protocol.ClusterStatus, reports []report, name func(id string) string) {
	if groups := disagreement(reports, name, func(r report) string { return r.WebPushKey }); groups != "" {
		s.Warnings = append(s.Warnings, "the nodes' Web Push keys differ ("+groups+"), so push services refuse some messages; give all nodes the same --webpush-key-file, and restart them")
	}
}

// disagreement groups the names of nodes by a fingerprint, and returns "" if all that have one agree.
func disagreement(reports []report, name func(id string) string, fingerprint func(report) string) string {
	alike := map[string][]string{}
	for _, r := range reports {
		if f := fingerprint(r); f != "" {
			alike[f] = append(alike[f], name(r.Node))
		}
	}
	if len(alike) < 2 {
		return ""
	}
	var groups []string
	for _, names := range alike {
		slices.Sort(names)
		groups = append(groups, strings.Join(names, ", "))
	}
	slices.Sort(groups)
	return strings.Join(groups, " | ")
}
