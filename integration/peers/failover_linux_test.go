package peers

import (
	"testing"

	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkFailover measures for how long publishing at another node stands still
// when a leader is lost: the slowest event's time until it is acknowledged.
func BenchmarkFailover(b *testing.B) {
	if !runInside(b) {
		return
	}
	net := netns.New(b)
	clusters := append(rig.PerBuild(func(v rig.Build) *cluster.Hosted { return cluster.StartHostedPushd(b, net, v) }), cluster.StartHostedJetStream(b, net))
	pause := report.NewTable("failover", "ms of the slowest publish")
	for round := range rig.Rounds(b) {
		for _, f := range cluster.Faults {
			for _, c := range rig.InTurn(round, clusters) {
				pause.Add(f.Name, c.Name, float64(c.Standstill(b, net, f).Microseconds())/1e3)
			}
		}
	}
	pause.Write(b)
}

// runInside is where a benchmark of faults begins.
func runInside(b *testing.B) bool {
	b.Helper()
	return netns.Inside(b, "-test.bench", "^"+b.Name()+"$", "-test.benchtime", "1x")
}
