package peers

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// trial is one run of an overload on one build.
type trial struct {
	*testing.B
	binary  string
	secure  *peer.Security // if set before the nodes start, they require TLS and tokens
	zones   proc.Zones     // the same for their delays
	nodes   []*peer.Agent  // all that were started, including those that have been killed
	results []report.Result
}

// scaled applies PUSHD_PERCENT to a size.
func (t *trial) scaled(n int) int { return rig.Scaled(t.B, n) }

// report adds a result, such as "time per read" and "46 ms".
func (t *trial) report(label, format string, args ...any) {
	t.results = append(t.results, report.Result{Label: label, Value: fmt.Sprintf(format, args...)})
}

// start runs a node and waits until it is ready. It joins a running node of the trial, if there is one.
func (t *trial) start(o peer.AgentOptions) *peer.Agent {
	t.Helper()
	if i := slices.IndexFunc(t.nodes, (*peer.Agent).IsRunning); i >= 0 {
		o.Join = t.nodes[i].Gossip
	}
	if o.Name == "" {
		o.Name = fmt.Sprint("n", len(t.nodes)+1)
	}
	o.Secure, o.Zones = t.secure, t.zones
	a := peer.StartAgent(t.B, t.binary, o)
	t.nodes = append(t.nodes, a)
	return a
}

// startThree runs three nodes, and waits until they have their replicas and their share of the leaders.
func (t *trial) startThree(o peer.AgentOptions) []*peer.Agent {
	t.Helper()
	nodes := []*peer.Agent{t.start(o), t.start(o), t.start(o)}
	admin := nodes[0].Client(t.B).Admin()
	rig.Wait(t.B, "three replicas of each partition", func() error { return cluster.Replicated(t.Context(), admin) })
	rig.Wait(t.B, "evenly spread leaders", func() error { return cluster.EvenlyLed(t.Context(), admin) })
	return nodes
}

// measure runs a workload beside other users of the given nodes, and reports their p99 and the elections.
func (t *trial) measure(at []*peer.Agent, workload func()) {
	t.Helper()
	before := t.elections()
	took := t.beside(at, workload)
	elections := 0
	for a, n := range t.elections() {
		elections += n - before[a]
	}
	t.report("other users' p99", "%s", took)
	t.report("elections", "%s", strconv.Itoa(elections))
}

// elections returns how many each running node has won.
func (t *trial) elections() map[*peer.Agent]int {
	t.Helper()
	won := map[*peer.Agent]int{}
	for _, a := range t.nodes {
		if a.IsRunning() {
			won[a] = int(a.Metric(t.B, "pushd_leader_changes_total"))
		}
	}
	return won
}
