package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/placement"
	"github.com/pushd/pushd/protocol"
)

const (
	checkThePath = "check the firewall, the MTU and --advertise-addr"
	startOthers  = "; start the other nodes"
	maxNamed     = 3 // nodes in one line of the status
)

// brokenPath leads from a node to one that does not respond to it, although both are up.
type brokenPath struct {
	from, to *protocol.NodeStatus
	reported bool // the target has sent its report, so the fault may be the caller's
}

// suspect is a node that explains some broken paths: they all lead to it, or all from it.
type suspect struct {
	*protocol.NodeStatus
	inbound bool
	others  []*protocol.NodeStatus // at the other ends
}

// notePaths adds closed peer ports and blocked UDP to a status.
func notePaths(s *protocol.ClusterStatus, reports []report) {
	anyDown := slices.ContainsFunc(s.Nodes, func(n protocol.NodeStatus) bool {
		return n.Role != placement.RoleEdge && !cluster.State(n.State).Alive()
	})
	for _, c := range suspects(s.Nodes, reports, func(r report) []string { return r.Unreached }) {
		if !anyDown && (c.Role != placement.RoleEdge || !c.inbound) {
			s.Problems = slices.DeleteFunc(s.Problems, func(text string) bool { return strings.HasSuffix(text, startOthers) })
		}
		if c.inbound {
			s.Problems = append(s.Problems, fmt.Sprintf("node %s is up, but does not respond at %s; %s (called by %s)", c.Name, c.PeerAddr, checkThePath, c.nameOthers()))
		} else {
			s.Problems = append(s.Problems, fmt.Sprintf("node %s is up, but cannot call %s, for example at %s; %s", c.Name, c.nameOthers(), c.others[0].PeerAddr, checkThePath))
		}
	}
	named := map[string]bool{} // a probe needs both directions
	for _, c := range suspects(s.Nodes, reports, func(r report) []string { return r.NoUDP }) {
		if !named[c.ID] {
			s.Warnings = append(s.Warnings, fmt.Sprintf("node %s exchanges no UDP packets with %s, so presence is late; open %s for UDP as well as TCP", c.Name, c.nameOthers(), c.GossipAddr))
		}
		named[c.ID] = true
	}
}

// suspects explains the broken paths in the reports with few nodes, so that one firewall makes one line.
func suspects(nodes []protocol.NodeStatus, reports []report, unreached func(report) []string) (list []suspect) {
	paths := brokenPaths(nodes, reports, unreached)
	for len(paths) > 0 {
		var best suspect
		for _, inbound := range []bool{true, false} {
			others := map[*protocol.NodeStatus][]*protocol.NodeStatus{}
			for _, p := range paths {
				if !inbound && !p.reported {
					continue
				}
				node, other := p.ends(inbound)
				if others[node] = append(others[node], other); len(others[node]) > len(best.others) {
					best = suspect{node, inbound, others[node]}
				}
			}
		}
		paths = slices.DeleteFunc(paths, func(p brokenPath) bool {
			node, _ := p.ends(best.inbound)
			return node == best.NodeStatus && (best.inbound || p.reported)
		})
		list = append(list, best)
	}
	return list
}

func (p brokenPath) ends(inbound bool) (node, other *protocol.NodeStatus) {
	if inbound {
		return p.to, p.from
	}
	return p.from, p.to
}

// brokenPaths lists the paths in the order of the nodes. A node that is stopping may close its port.
func brokenPaths(nodes []protocol.NodeStatus, reports []report, unreached func(report) []string) (paths []brokenPath) {
	targets := map[string][]string{}
	for _, r := range reports {
		targets[r.Node] = unreached(r)
	}
	for from := range nodes {
		for to := range nodes {
			if nodes[to].State == string(cluster.StateAlive) && slices.Contains(targets[nodes[from].ID], nodes[to].ID) {
				_, reported := targets[nodes[to].ID]
				paths = append(paths, brokenPath{&nodes[from], &nodes[to], reported})
			}
		}
	}
	return paths
}

func (c suspect) nameOthers() string {
	if len(c.others) == 1 {
		return "node " + c.others[0].Name
	}
	var names []string
	for _, other := range c.others[:min(len(c.others), maxNamed)] {
		names = append(names, other.Name)
	}
	if more := len(c.others) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
