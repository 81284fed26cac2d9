package peers

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/pushd/pushd/protocol/client"
)

// trial is one run of an overload on one build.
type trial struct {
	*testing.B
	binary  string
	secure  *security // if set before the nodes start, they require TLS and tokens
	zones   zones     // the same for their delays
	nodes   []*agent  // all that were started, including those that have been killed
	results []result
}

// result is a cell of the table, with its row's label.
type result struct{ label, value string }

// scaled applies PUSHD_PERCENT to a size.
func (t *trial) scaled(n int) int { return scaled(t.B, n) }

// report adds a result, such as "time per read" and "46 ms".
func (t *trial) report(label, format string, args ...any) {
	t.results = append(t.results, result{label, fmt.Sprintf(format, args...)})
}

// start runs a node and waits until it is ready. It joins a running node of the trial, if there is one.
func (t *trial) start(o agentOptions) *agent {
	t.Helper()
	if i := slices.IndexFunc(t.nodes, (*agent).isRunning); i >= 0 {
		o.join = t.nodes[i].gossip
	}
	if o.name == "" {
		o.name = fmt.Sprint("n", len(t.nodes)+1)
	}
	o.secure, o.zones = t.secure, t.zones
	a := startAgent(t.B, t.binary, o)
	t.nodes = append(t.nodes, a)
	return a
}

// startThree runs three nodes, and waits until they have their replicas and their share of the leaders.
func (t *trial) startThree(o agentOptions) []*agent {
	t.Helper()
	nodes := []*agent{t.start(o), t.start(o), t.start(o)}
	admin := nodes[0].client(t.B).Admin()
	wait(t.B, "three replicas of each partition", func() error { return replicated(t.Context(), admin) })
	wait(t.B, "evenly spread leaders", func() error { return evenlyLed(t.Context(), admin) })
	return nodes
}

// evenlyLed returns nil once no planned transfer of leadership is left, which would count as an election.
func evenlyLed(ctx context.Context, admin *client.Admin) error {
	s, err := admin.Cluster(ctx)
	if err != nil {
		return err
	}
	led := map[string]int{}
	for _, p := range s.Partitions {
		if led[p.Leader]++; p.Leader == "" || led[p.Leader] > (len(s.Partitions)+2)/3 {
			return fmt.Errorf("partition %d is led by %q", p.ID, p.Leader)
		}
	}
	return nil
}

// measure runs a workload beside other users of the given nodes, and reports their p99 and the elections.
func (t *trial) measure(at []*agent, workload func()) {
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
func (t *trial) elections() map[*agent]int {
	t.Helper()
	won := map[*agent]int{}
	for _, a := range t.nodes {
		if a.isRunning() {
			won[a] = int(a.metric(t.B, "pushd_leader_changes_total"))
		}
	}
	return won
}
