package health

import (
	"slices"

	"github.com/pushd/pushd/protocol"
)

// withoutStoppedEdges returns a status that lacks the edge nodes that were shut down. They hold nothing, so a planned
// stop is no problem.
func withoutStoppedEdges(s *protocol.ClusterStatus) *protocol.ClusterStatus {
	rest := *s
	rest.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(n protocol.NodeStatus) bool { return n.Role == "edge" && n.State == "left" })
	return &rest
}
