package control

import (
	"fmt"
	"slices"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol"
)

// learnThrottled remembers what reports say about their nodes' links. A report that crosses a throttled link often arrives
// too late.
func (n *Controller) learnThrottled(reports ...report) {
	for _, r := range reports {
		if node, known := n.gossip.Node(r.Node); known && r.Throttled {
			n.throttled.add(node)
		} else {
			n.throttled.remove(r.Node)
		}
	}
}

// noteThrottled adds the throttled links of the living nodes to a status. They are warnings, because a slow link may be all that a node has.
func (n *Controller) noteThrottled(s *protocol.ClusterStatus, living []cluster.Node) {
	var warnings []string
	for _, node := range living {
		if n.throttled.has(node) {
			warnings = append(warnings, fmt.Sprintf("node %s has a throttled link to the other nodes, so it is given no leaderships; %s", node.Name, checkTheLink))
		}
	}
	s.Warnings = append(s.Warnings, slices.Sorted(slices.Values(warnings))...)
}
