package peers

import (
	"fmt"
	"runtime"
	"testing"
	"time"
)

var (
	// cloudZones has the delays of a cloud region with network disks.
	cloudZones = zones{roundTrip: time.Millisecond, sync: 3 * time.Millisecond}
	// slowZones is 20 times a round trip of 1 ms and a sync of 2 ms, so that CPU time hardly counts.
	slowZones = zones{roundTrip: 20 * time.Millisecond, sync: 40 * time.Millisecond}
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
	rate := newTable("zones-rate", "Events stored per second across zones")
	rate.more = true
	paths := startAcross(b, cloudZones)
	for round := range rounds(b) {
		for _, p := range inTurn(round, paths) {
			for _, publishers := range []int{12, 32} {
				perSecond, _, _ := p.measure(b, pathSpan, func(span time.Duration) latencies { return p.load(b, pathReaders, publishers, span) })
				rate.add(fmt.Sprint(publishers, " waiting publishers"), p.name, perSecond)
			}
		}
	}
	rate.write(b)
}

func measureZonesLatency(b *testing.B) {
	latency := newTable("zones-latency", "ms from publish to delivery across zones")
	b.Run("cloud", func(b *testing.B) {
		paths := startAcross(b, cloudZones)
		for round := range rounds(b) {
			for _, p := range inTurn(round, paths) {
				p.addSteady(b, latency, "400 events/s", 400)
				p.addSteady(b, latency, "2,000 events/s, on saturated cores", 2000)
			}
		}
	})
	b.Run("slow", func(b *testing.B) {
		paths := startAcross(b, slowZones)
		for round := range rounds(b) {
			for _, p := range inTurn(round, paths) {
				p.addSteady(b, latency, "100 events/s, with a minimum of 80 ms", 100)
			}
		}
		latency.write(b)
	})
}

func startAcross(b *testing.B, z zones) []edgePath {
	b.Helper()
	paths := perBuild(func(v build) edgePath { return startPushdPath(b, v, z) })
	for _, setup := range jetStreamSetups(true) {
		paths = append(paths, startJetStreamPath(b, setup, z))
	}
	return paths
}

func (p edgePath) addSteady(b *testing.B, latency *table, row string, perSecond int) {
	b.Helper()
	latency.measureLatencies(b, row, p.name, p.processes, func() latencies {
		_, _, took := p.deliver(b, load{readers: pathReaders, own: true, rate: perSecond}, tailSpan)
		return took
	})
}
