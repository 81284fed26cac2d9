package peers

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

var (
	// cloudZones has the delays of a cloud region with network disks.
	cloudZones = proc.Zones{RoundTrip: time.Millisecond, Sync: 3 * time.Millisecond}
	// slowZones is 20 times a round trip of 1 ms and a sync of 2 ms, so that CPU time hardly counts.
	slowZones = proc.Zones{RoundTrip: 20 * time.Millisecond, Sync: 40 * time.Millisecond}
)

// BenchmarkZones measures the clusters of BenchmarkPath with delays between their nodes, and on their disks.
func BenchmarkZones(b *testing.B) {
	// The goroutines that wait in system calls must not take the processors from those that forward.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4 * runtime.NumCPU()))
	b.Run("rate", measureZonesRate)
	b.Run("latency", measureZonesLatency)
}

// measureZonesRate has no subscribers.
func measureZonesRate(b *testing.B) {
	rate := report.NewTable("zones-rate", "Events stored per second across zones")
	rate.More = true
	paths := startAcross(b, cloudZones)
	for round := range rig.Rounds(b) {
		for _, p := range rig.InTurn(round, paths) {
			for _, publishers := range []int{12, 32} {
				perSecond, _, _ := p.Measure(b, pathSpan, func(span time.Duration) rig.Latencies { return p.Load(b, pathReaders, publishers, span) })
				rate.Add(fmt.Sprint(publishers, " waiting publishers"), p.Name, perSecond)
			}
		}
	}
	rate.Write(b)
}

func measureZonesLatency(b *testing.B) {
	latency := report.NewTable("zones-latency", "ms from publish to delivery across zones")
	b.Run("cloud", func(b *testing.B) {
		paths := startAcross(b, cloudZones)
		for round := range rig.Rounds(b) {
			for _, p := range rig.InTurn(round, paths) {
				p.addSteady(b, latency, "400 events/s", 400)
				p.addSteady(b, latency, "2,000 events/s, on saturated cores", 2000)
			}
		}
	})
	b.Run("slow", func(b *testing.B) {
		paths := startAcross(b, slowZones)
		for round := range rig.Rounds(b) {
			for _, p := range rig.InTurn(round, paths) {
				p.addSteady(b, latency, "100 events/s, with a minimum of 80 ms", 100)
			}
		}
		latency.Write(b)
	})
}

func startAcross(b *testing.B, z proc.Zones) []edgePath {
	b.Helper()
	paths := rig.PerBuild(func(v rig.Build) edgePath { return startPushdPath(b, v, z) })
	for _, setup := range cluster.JetStreamSetups(true) {
		paths = append(paths, startJetStreamPath(b, setup, z))
	}
	return paths
}

func (p edgePath) addSteady(b *testing.B, latency *report.Table, row string, perSecond int) {
	b.Helper()
	latency.MeasureLatencies(b, row, p.Name, p.Processes, func() rig.Latencies {
		_, _, took := p.deliver(b, crowd.Load{Readers: pathReaders, Own: true, Rate: perSecond}, rig.TailSpan)
		return took
	})
}
