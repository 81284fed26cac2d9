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

// note adds the throttled links of the living nodes to a status.
func (t *throttledNodes) note(s *protocol.ClusterStatus, living []cluster.Node) {
	var problems []string
	for _, node := range living {
		if _, throttled := t.ids.Load(node.ID); throttled {
			problems = append(problems, fmt.Sprintf("node %s has a throttled link to the other nodes, and has given up its leaderships; %s", node.Name, checkTheLink))
		}
	}
	s.Problems = append(s.Problems, slices.Sorted(slices.Values(problems))...)
}
