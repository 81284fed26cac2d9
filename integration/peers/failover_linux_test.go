package peers

import (
	"testing"

	"github.com/pushd/pushd/integration/netns"
)

// BenchmarkFailover measures for how long publishing at another node stands still
// when a leader is lost: the slowest event's time until it is acknowledged.
func BenchmarkFailover(b *testing.B) {
	if !runInside(b) {
		return
	}
	net := netns.New(b)
	clusters := append(perBuild(func(v build) *cluster { return pushdCluster(b, net, v) }), jetStreamCluster(b, net))
	pause := newTable("failover", "ms of the slowest publish")
	for round := range rounds(b) {
		for _, f := range faults {
			for _, c := range inTurn(round, clusters) {
				pause.add(f.name, c.name, float64(c.standstill(b, net, f).Microseconds())/1e3)
			}
		}
	}
	pause.write(b)
}
