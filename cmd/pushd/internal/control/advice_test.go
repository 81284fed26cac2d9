package control

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestARebalanceIsAdvisedOnlyIfItWouldMoveReplicas(t *testing.T) {
	abc := []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		partitions  [][]string
		state, role string // of node d
		want        string
	}{
		"an empty node":       {[][]string{abc, abc, abc}, "alive", "full", "no replicas are stored on d; to redistribute them: pushctl partitions rebalance"},
		"a nearly empty node": {[][]string{abc, abc, {"a", "b", "d"}}, "alive", "full", "unevenly"},
		"balanced":            {[][]string{abc, {"a", "c", "d"}, {"a", "b", "d"}}, "alive", "full", ""},
		"too few partitions":  {[][]string{abc}, "alive", "full", ""},
		"still replicating":   {[][]string{{"a"}, {"a"}}, "alive", "full", ""},
		"an edge node":        {[][]string{abc, abc, abc}, "alive", "edge", ""},
		"a node that is down": {[][]string{abc, abc, abc}, "dead", "full", ""},
	} {
		s := protocol.ClusterStatus{Replicas: 3, Nodes: []protocol.NodeStatus{{ID: "d", Name: "d", State: c.state, Role: c.role}}}
		for _, id := range abc {
			s.Nodes = append(s.Nodes, protocol.NodeStatus{ID: id, Name: id, State: "alive", Role: "full"})
		}
		adviseRebalance(&s, &catalog.Catalog{Partitions: c.partitions})
		if got := strings.Join(s.Warnings, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyListedForeignNodesDegradeACluster(t *testing.T) {
	var s protocol.ClusterStatus
	noteForeign(&s, []foreignReport{{Name: "a", Addr: "a:1"}, {Name: "b", Addr: "b:1"}, {Name: "a", Addr: "a:1", Listed: true}})
	if len(s.Problems) != 1 || !strings.HasPrefix(s.Problems[0], "node a ") || len(s.Warnings) != 1 || !strings.HasPrefix(s.Warnings[0], "node b ") {
		t.Errorf("got problems %q and warnings %q, want a and b", s.Problems, s.Warnings)
	}
}

func TestASplitIsAdvisedIfNodesOutnumberPartitionsAndReplicas(t *testing.T) {
	for _, c := range []struct {
		nodes          string
		replicas       int
		idle, splitsTo string
	}{{"abc", 1, "", ""}, {"abcde", 5, "", ""}, {"abcd", 3, ": d (", "--to 6"}, {"abcdefg", 3, ": d, e, f, g (", "--to 12"}} {
		s := protocol.ClusterStatus{Replicas: c.replicas, Nodes: []protocol.NodeStatus{{ID: "x", Name: "x", Role: "edge"}}}
		for id := range strings.SplitSeq(c.nodes, "") {
			s.Nodes = append(s.Nodes, protocol.NodeStatus{ID: id, Name: id, State: "alive"})
		}
		adviseSplit(&s, &catalog.Catalog{Partitions: [][]string{{"a"}, {"b"}, {"c"}}})
		if got := strings.Join(s.Warnings, ""); !strings.Contains(got, c.idle) || !strings.HasSuffix(got, c.splitsTo) || (got == "") != (c.idle == "") {
			t.Errorf("got %q, want %+v", got, c)
		}
	}
}

func TestALaterRecoveryIsAProblemEvenIfItIsNotListed(t *testing.T) {
	s := protocol.ClusterStatus{ClusterID: "c~1.aa"}
	noteForeign(&s, []foreignReport{{Addr: "a:1", Cluster: "c~2.bb"}, {Addr: "b:1", Cluster: "other~2.bb"}})
	if len(s.Problems) != 1 || !strings.Contains(s.Problems[0], "has abandoned this one") || len(s.Warnings) != 1 {
		t.Errorf("got the problems %q and the warnings %q, want the recovery and the unrelated cluster", s.Problems, s.Warnings)
	}
}
