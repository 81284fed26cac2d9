package chaos

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// fault is a way for a leader to be lost, and how to have it back.
type fault struct {
	name  string
	limit time.Duration // within which publishing goes on
	lose  func(p *harness.Process)
	mend  func(p *harness.Process)
}

var faults = []fault{
	{"kill", time.Second, (*harness.Process).Kill, (*harness.Process).Start},
	{"pause", time.Second, (*harness.Process).Freeze, func(p *harness.Process) { p.Send(syscall.SIGCONT) }},
	{"stop", time.Second, (*harness.Process).Terminate, func(p *harness.Process) {
		<-p.Exited
		p.Start()
	}},
}

// TestFailover loses the leader of a topic in each way, again and again, and
// measures until a publish at another node is acknowledged. PUSHD_CHAOS=long
// makes it 30 rounds each.
func TestFailover(t *testing.T) {
	harness.Smoke(t)
	rounds := 1
	if harness.LongChaos() {
		rounds = 30
	}
	nodes := harness.StartCluster(t, 3)
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			if rounds == 1 && f.name == "stop" {
				t.Skip("a planned stop waits for those who probe the node; TestAStoppedNodeHandsOverAndStaysAMember has one")
			}
			var took []time.Duration
			for round := range rounds {
				took = append(took, failOver(t, nodes, f, fmt.Sprintf("failover.%d", round)))
			}
			slices.Sort(took)
			t.Logf("%s: p50 %v, p90 %v, max %v of %d rounds: %v", f.name, took[rounds/2], took[rounds*9/10], took[rounds-1], rounds, took)
		})
	}
}

// failOver loses the topic's leader once, and returns how long a publish then takes.
func failOver(t *testing.T, nodes []*harness.Process, f fault, topic string) time.Duration {
	before := nodes[0].Store(topic, "before")
	victim := harness.LeaderOf(t, nodes, topic)
	other := harness.Another(nodes, victim)
	f.lose(victim)
	watch := harness.StartWatch()
	status, after := other.Publish(topic, "after", "Pushd-Event-Id", fmt.Sprint("after-", watch.Began.UnixNano()))
	took := watch.Elapsed()
	watch.WantWithin(t, f.limit, f.name+": acknowledged again")
	if status > 201 || after.Offset != before.Offset+1 { // 200 says that it was sent twice, which only the node has done
		t.Errorf("%s: got status %d and offset %d, want 201 and %d", f.name, status, after.Offset, before.Offset+1)
	}
	if page := other.Newest("topic=" + topic); len(page.Events) != int(after.Offset) {
		t.Errorf("%s: got %d events, want %d", f.name, len(page.Events), after.Offset)
	}
	f.mend(victim)
	for _, p := range nodes {
		p.WaitReady()
		p.WaitReplicas(3)
	}
	return took
}

// TestAnEdgeNodeFindsTheNewLeader has a publish at a node without replicas whose
// leader's process is frozen.
func TestAnEdgeNodeFindsTheNewLeader(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	edge := harness.StartNode(t, "n4", "join", nodes[0].Gossip, "--role", "edge")
	before := edge.Store("frozen", "before")
	victim := harness.LeaderOf(t, nodes, "frozen")
	victim.Freeze()
	watch := harness.StartWatch()
	status, after := edge.Publish("frozen", "after", "Pushd-Event-Id", "after")
	watch.WantWithin(t, 4*time.Second, "acknowledged again")
	victim.Send(syscall.SIGCONT)
	if status > 201 || after.Offset != before.Offset+1 {
		t.Errorf("publish at an edge node: got status %d and offset %d, want 201 and %d", status, after.Offset, before.Offset+1)
	}
	if page := edge.Newest("topic=frozen&after=earliest"); len(page.Events) != 2 {
		t.Errorf("at the edge node: got %d events, want both", len(page.Events))
	}
	if s, err := edge.Status(); err != nil || len(s.Nodes) != 4 {
		t.Errorf("got %d nodes, %v, want 4", len(s.Nodes), err)
	}
}
