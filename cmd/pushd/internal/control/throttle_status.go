package control

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol"
)

// throttledNodes are those whose last report said so. A report that crosses a throttled link often arrives too late.
type throttledNodes struct {
	started sync.Map // node id: the start of the process that is throttled
}

// has reports whether a node is throttled. A restart ends that.
func (t *throttledNodes) has(node cluster.Node) bool {
	started, ok := t.started.Load(node.ID)
	return ok && node.Started.Equal(started.(time.Time))
}

// learnThrottled remembers what reports say about their nodes' links.
func (n *Controller) learnThrottled(reports ...report) {
	for _, r := range reports {
		if node, known := n.gossip.Node(r.Node); known && r.Throttled {
			n.throttled.started.Store(r.Node, node.Started)
		} else {
			n.throttled.started.Delete(r.Node)
		}
	}
}

// note adds the throttled links of the living nodes to a status. They are warnings, because a slow link may be all that a node has.
func (t *throttledNodes) note(s *protocol.ClusterStatus, living []cluster.Node) {
	var warnings []string
	for _, node := range living {
		if t.has(node) {
			warnings = append(warnings, fmt.Sprintf("node %s has a throttled link to the other nodes, so it is given no leaderships; %s", node.Name, checkTheLink))
		}
	}
	s.Warnings = append(s.Warnings, slices.Sorted(slices.Values(warnings))...)
}
