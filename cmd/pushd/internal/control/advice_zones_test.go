package control

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestTheStatusWarnsOnlyIfNamedZonesAreNotSafe(t *testing.T) {
	for zones, want := range map[string]string{
		",,": "", "a,a,a": "", "a,b,c": "", "a,a,b": "zone a would end the quorum of the catalog", "a,b,": "--zone is not set on n2",
	} {
		s := protocol.ClusterStatus{Replicas: 3, Nodes: []protocol.NodeStatus{{Name: "edge", Role: "edge", Zone: "z"}}}
		for i, zone := range strings.Split(zones, ",") {
			s.Nodes = append(s.Nodes, protocol.NodeStatus{Name: fmt.Sprint("n", i), Zone: zone})
			s.Meta.Replicas = append(s.Meta.Replicas, protocol.ReplicaStatus{Node: fmt.Sprint("n", i), Voter: true})
		}
		adviseZones(&s)
		if got := strings.Join(s.Warnings, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("zones %s: got %q, want %q", zones, got, want)
		}
	}
}
