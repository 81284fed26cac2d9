package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestAPartitionIsUnderReplicatedBelowTheClustersOwnNumber(t *testing.T) {
	one := []protocol.ReplicaStatus{{Node: "a", Voter: true, Current: true}}
	status := protocol.ClusterStatus{
		Nodes:      []protocol.NodeStatus{{Name: "a", State: "alive"}, {Name: "b", State: "alive"}, {Name: "c", State: "alive"}},
		Partitions: []protocol.PartitionStatus{{Leader: "a", Replicas: one}},
		Meta:       protocol.MetaStatus{Leader: "a", Replicas: one},
	}
	for replicas, healthy := range map[int]bool{0: false, 1: true, 2: false, 3: false} { // 0: an older node does not say
		status.Replicas = replicas
		if h := Of(&status); h.Healthy != healthy {
			t.Errorf("one replica of %d: got %q, want healthy: %v", replicas, h.Summary, healthy)
		}
	}
	status.Replicas, status.Nodes[1].DiskFull = 1, true
	if h := Of(&status); h.Healthy || len(h.Problems) != 1 || !strings.Contains(h.Problems[0], "disk of node b is full") {
		t.Errorf("with a full disk: got %q, %q", h.Summary, h.Problems)
	}
	status.Nodes[0].DiskFull, status.Nodes[2].DiskFull = true, true
	if h := Of(&status); !h.Critical {
		t.Errorf("with all disks full: got %q, %q, want it critical", h.Summary, h.Problems)
	}
	edge := protocol.ClusterStatus{Nodes: []protocol.NodeStatus{{Name: "a", State: "dead"}, {Name: "e", State: "alive", Role: "edge"}}}
	if problems := strings.Join(Of(&edge).Problems, "\n"); strings.Contains(problems, "room on its disk") {
		t.Errorf("with an edge node alone: got %s, want nothing about disks", problems)
	}
}

func TestADeadNodeIsToBeRemovedOnlyWhereThatCanWork(t *testing.T) {
	status := protocol.ClusterStatus{Nodes: []protocol.NodeStatus{{Name: "a", State: "alive"}, {Name: "b", State: "dead"}}}
	for leader, advised := range map[string]bool{"a": true, "": false} {
		status.Meta.Leader = leader
		if problems := strings.Join(Of(&status).Problems, "\n"); strings.Contains(problems, "cluster rm b") != advised || !strings.Contains(problems, "node b is down or can't be reached; start it") {
			t.Errorf("the catalog's leader is %q: got %s", leader, problems)
		}
	}
}

func TestPartitionsWithTheSameProblemShareALine(t *testing.T) {
	three := []protocol.ReplicaStatus{{Node: "a", Voter: true, Current: true}, {Node: "b", Voter: true}, {Node: "c", Voter: true}}
	status := protocol.ClusterStatus{
		Nodes:      []protocol.NodeStatus{{Name: "a", State: "alive"}, {Name: "b", State: "alive"}, {Name: "c", State: "alive"}},
		Partitions: []protocol.PartitionStatus{{ID: 0, Replicas: three}, {ID: 1, Leader: "a", Replicas: three}, {ID: 2, Replicas: three}},
		Meta:       protocol.MetaStatus{Leader: "a", Replicas: three},
	}
	want := []string{
		"partitions 0, 2: no leader, so publishing fails; a majority of a, b, c must be up" + orRecover,
		"partition 1: 1 of 3 replicas up to date",
	}
	if h := Of(&status); !slices.Equal(h.Problems, want) || h.UnderReplicated != 3 {
		t.Errorf("got %d under-replicated and %q, want 3 and %q", h.UnderReplicated, h.Problems, want)
	}
}

func TestANodeThatIsBeingRemovedIsNotToBeRemovedAgain(t *testing.T) {
	status := protocol.ClusterStatus{
		Nodes:      []protocol.NodeStatus{{Name: "a", State: "alive"}, {Name: "b", State: "dead", Leaving: true}, {Name: "c", State: "draining", Leaving: true}},
		Partitions: []protocol.PartitionStatus{{Leader: "a"}}, Meta: protocol.MetaStatus{Leader: "a"},
	}
	problems := Of(&status).Problems
	if all := strings.Join(problems, "\n"); strings.Contains(all, "cluster rm") || !strings.Contains(all, "node b is down and is being removed") || !strings.Contains(all, "node c is being removed") {
		t.Errorf("got %q", problems)
	}
}

func TestReportedProblemsDegradeAClusterAndWarningsDoNot(t *testing.T) {
	one := []protocol.ReplicaStatus{{Node: "a", Voter: true, Current: true}}
	status := protocol.ClusterStatus{
		Nodes: []protocol.NodeStatus{{Name: "a", State: "alive"}}, Partitions: []protocol.PartitionStatus{{Leader: "a", Replicas: one}},
		Warnings: []string{"uneven"},
	}
	if h := Of(&status); !h.Healthy || h.Describe("; ") != h.Summary+"; warning: uneven" {
		t.Errorf("got %q, want a healthy cluster with a warning", h.Describe("; "))
	}
	status.Problems = []string{"split"}
	if h := Of(&status); h.Healthy || h.Describe("; ") != h.Summary+"; split; warning: uneven" {
		t.Errorf("got %q, want a degraded cluster with both lines", h.Describe("; "))
	}
}

func TestANodeThatLostItsDiskIsNotReportedAsDown(t *testing.T) {
	status := protocol.ClusterStatus{Nodes: []protocol.NodeStatus{{ID: "old", Name: "a", State: "dead"}, {ID: "new", Name: "a", State: "alive"}}}
	if got := Of(&status).Problems[0]; !strings.Contains(got, "node a was restarted with an empty data directory") {
		t.Errorf("got %q, want the lost disk named", got)
	}
}

func TestTheVerdictOfANodeStands(t *testing.T) {
	status := protocol.ClusterStatus{Health: &protocol.ClusterHealth{Status: protocol.ClusterDegraded, Problems: []string{"a newer rule"}, Warnings: []string{"advice"}}}
	if got := Of(&status).Describe("; "); !strings.HasPrefix(got, "degraded: ") || !strings.HasSuffix(got, " under-replicated; a newer rule; warning: advice") {
		t.Errorf("got %q, want only what the node said", got)
	}
	if status.Health = nil; !Of(&status).Critical {
		t.Error("without a verdict, a status that has no partitions is not critical")
	}
}

func TestDeletionsAreNotAdvisedForADiskThatAWaitingLogFills(t *testing.T) {
	status := protocol.ClusterStatus{
		Nodes:    []protocol.NodeStatus{{Name: "a", State: "alive", DiskFull: true}, {Name: "b", State: "alive", DiskFull: true}},
		Problems: []string{GrowingLog("a")},
	}
	problems := Of(&status).Problems
	if got := problems[1]; strings.Contains(got, "delete") || !strings.Contains(got, "start any node that is down") {
		t.Errorf("with a waiting log: got %q, want the advice to start nodes, and none to delete", got)
	}
	if got := problems[2]; !strings.Contains(got, "delete unneeded events") {
		t.Errorf("without one: got %q, want the advice to delete events", got)
	}
}
