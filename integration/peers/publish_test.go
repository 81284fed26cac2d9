package peers

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkPublish measures replicated publishing by publishers that wait for each
// answer.
func BenchmarkPublish(b *testing.B) {
	systems := rig.PerBuild(func(v rig.Build) *cluster.System { return &cluster.StartPushd(b, v, nil).System })
	for _, setup := range cluster.JetStreamSetups(true, false) {
		systems = append(systems, cluster.StartJetStream(b, setup, proc.Loopback))
	}
	rate, cpu := report.NewTable("publish-rate", "Events stored per second"), report.NewTable("publish-cpu", "µs of CPU per event")
	rate.More = true
	rate.Against, cpu.Against = []string{rig.JetStreamAlways, rig.JetStreamDefault}, []string{rig.JetStreamAlways, rig.JetStreamDefault}
	latency := report.NewTable("publish-latency", "ms until the acknowledgement")
	latency.Against = rate.Against
	for round := range rig.Rounds(b) {
		for _, topics := range []int{1, 1000} {
			for _, inFlight := range []int{1, 64, 512} {
				load := fmt.Sprintf("%s, %d in flight", map[int]string{1: "one topic", 1000: "1,000 topics"}[topics], inFlight)
				for _, s := range rig.InTurn(round, systems) {
					publish := func(span time.Duration) rig.Latencies { return s.Load(b, topics, inFlight, span) }
					var perSecond, each float64
					if inFlight == 512 {
						latency.MeasureLatencies(b, load, s.Name, s.Processes, func() (took rig.Latencies) {
							perSecond, each, took = s.Measure(b, rig.TailSpan, publish)
							return took
						})
					} else {
						perSecond, each, _ = s.Measure(b, rig.Span, publish)
					}
					rate.Add(load, s.Name, perSecond)
					cpu.Add(load, s.Name, each)
				}
			}
		}
	}
	rate.Write(b)
	cpu.Write(b)
	latency.Write(b)
}
