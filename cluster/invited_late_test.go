package cluster

import "testing"

// Exchanges run at the same time, so the refusal by one can be queued after another has joined the cluster.
func TestALateRefusalForgetsNoMember(t *testing.T) {
	c := newCluster(Options{ID: "self", Name: "n2", ClusterID: "ours"}, func() {})
	member := Node{ID: "member", Name: "n1", ClusterID: "ours", GossipAddr: "10.0.0.1:7342", State: StateAlive}
	c.work(t.Context(), event{eventUp, member})
	c.work(t.Context(), event{eventForeign, member})
	if _, known := c.Node(member.ID); !known {
		t.Error("a member was forgotten")
	}
	member.ClusterID = "theirs"
	c.work(t.Context(), event{eventForeign, member})
	if _, known := c.Node(member.ID); known {
		t.Error("a node of another cluster is still known")
	}
}
