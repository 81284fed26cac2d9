package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/protocol"
)

// adviseZones warns of each zone whose loss would end a quorum, if the storage nodes name different zones.
func adviseZones(s *protocol.ClusterStatus) {
	var zones, unnamed []string
	zoneOf := map[string]string{}
	for _, n := range s.Nodes {
		switch zoneOf[n.Name] = n.Zone; {
		case n.Role == placement.RoleEdge:
		case n.Zone == "":
			unnamed = append(unnamed, n.Name)
		case !slices.Contains(zones, n.Zone):
			zones = append(zones, n.Zone)
		}
	}
	if len(zones) < 2 {
		return
	}
	if len(unnamed) > 0 {
		s.Warnings = append(s.Warnings, "--zone is not set on "+strings.Join(unnamed, ", ")+", so a quorum may depend on one zone; set it on every storage node")
	}
	remedy := "if this lasts after replicas have finished moving, and three zones are up: pushctl partitions rebalance"
	if len(zones) < 3 || s.Replicas < 3 || s.Replicas == 4 && len(zones) < 4 {
		remedy = "to survive that, a cluster needs storage nodes in three zones, and three or five replicas"
	}
	slices.Sort(zones)
	for _, zone := range zones {
		if groups := groupsThatNeed(s, func(node string) bool { return zoneOf[node] == zone }); groups != "" {
			s.Warnings = append(s.Warnings, fmt.Sprintf("the loss of zone %s would end the quorum of %s; %s", zone, groups, remedy))
		}
	}
}

// groupsThatNeed names the groups that have no majority without some nodes, and returns "" if there are none.
func groupsThatNeed(s *protocol.ClusterStatus, lost func(node string) bool) string {
	needs := func(replicas []protocol.ReplicaStatus) bool {
		voters, gone := 0, 0
		for _, r := range replicas {
			if r.Voter {
				if voters++; lost(r.Node) {
					gone++
				}
			}
		}
		return gone > 0 && 2*gone >= voters
	}
	var groups, ids []string
	if needs(s.Meta.Replicas) {
		groups = append(groups, "the catalog")
	}
	for _, p := range s.Partitions {
		if needs(p.Replicas) {
			ids = append(ids, fmt.Sprint(p.ID))
		}
	}
	if len(ids) == 1 {
		groups = append(groups, "partition "+ids[0])
	} else if len(ids) > 1 {
		groups = append(groups, "partitions "+strings.Join(ids, ", "))
	}
	return strings.Join(groups, " and ")
}
