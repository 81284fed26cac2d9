package control

import (
	"fmt"
	"slices"
	"sync"

	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/protocol"
)

// throttledNodes are those whose last report said so. A report that crosses a throttled link often arrives too late.
type throttledNodes struct {
	ids sync.Map
}

func (t *throttledNodes) learn(reports ...report) {
	for _, r := range reports {
		if r.Throttled {
			t.ids.Store(r.Node, nil)
		} else {
			t.ids.Delete(r.Node)
		}
	}
}

// note adds the throttled links of the living nodes to a status. They are warnings, because a slow link may be all that a node has.
func (t *throttledNodes) note(s *protocol.ClusterStatus, living []cluster.Node) {
	var warnings []string
	for _, node := range living {
		if _, throttled := t.ids.Load(node.ID); throttled {
			warnings = append(warnings, fmt.Sprintf("node %s has a throttled link to the other nodes, so it is given no leaderships; %s", node.Name, checkTheLink))
		}
	}
	s.Warnings = append(s.Warnings, slices.Sorted(slices.Values(warnings))...)
}
