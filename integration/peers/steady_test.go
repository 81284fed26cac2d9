package peers

import (
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// steadyLoad publishes at a fixed rate below every server's capacity, so that little is batched and latency is not queueing time.
var steadyLoad = crowd.Load{Name: "10,000 topics, a steady 2,000 events/s", Kind: crowd.WebSocket, Readers: crowd.ManyReaders, Own: true, Rate: 2000, Timed: true}

// BenchmarkSteady measures a topic per user at a steady rate. The processors may halt, as in production: while they are
// kept awake, a virtual machine's CPU quota stalls every server for milliseconds.
func BenchmarkSteady(b *testing.B) {
	defer proc.LetHalt()()
	servers := append(peer.StartAll(b), peer.StartBare(b))
	paced := rig.PerBuild(func(v rig.Build) *crowd.Server { return peer.Pushd(v, "--commit-interval", "4ms").Start(b) })
	t := report.NewTable(report.SteadySection, steadyLoad.Name)
	t.Against = []string{"centrifuge", peer.BareName}
	ephemeral := steadyLoad
	ephemeral.Unkept = true
	for round := range rig.Rounds(b) {
		for _, s := range rig.InTurn(round, servers) {
			addRows(b, steadyLoad, t, "", s)
			if s.Unkept.AppendAll != nil || s.Name == "centrifuge" {
				addRows(b, ephemeral, t, "with ephemeral events: ", s)
			}
		}
		for _, s := range rig.InTurn(round, paced) {
			addRows(b, steadyLoad, t, "with a 4 ms commit interval: ", s)
		}
	}
	t.Write(b)
}

// BenchmarkSteadySynced compares single servers that sync each event before they deliver it. Its steady rate is one
// that both sustain.
func BenchmarkSteadySynced(b *testing.B) {
	defer proc.LetHalt()()
	proc.DivideCPUs(b)
	servers := append(rig.PerBuild(func(v rig.Build) *crowd.Server { return peer.Pushd(v).Start(b) }), peer.StartSingleJetStream(b))
	slow, peak := steadyLoad, crowd.Load{Kind: crowd.WebSocket, Readers: crowd.ManyReaders, Own: true, Burst: 8, Window: 64}
	slow.Rate = 500
	steady, rate := report.NewTable("synced", "10,000 topics, a steady 500 events/s"), report.NewTable("synced-rate", "Events delivered per second")
	rate.More = true
	for round := range rig.Rounds(b) {
		for _, s := range rig.InTurn(round, servers) {
			addRows(b, slow, steady, "", s)
			rate.Add("10,000 topics, 64 in flight", s.Name, measureRate(b, peak, s))
		}
	}
	steady.Write(b)
	rate.Write(b)
}

// addRows adds a server's latencies and CPU under a timed load, in rows with a prefix.
func addRows(b *testing.B, l crowd.Load, t *report.Table, prefix string, s *crowd.Server) {
	b.Helper()
	var cpu float64
	t.MeasureLatencies(b, prefix+"ms until delivery", s.Name, []*proc.Process{s.Process}, func() (took rig.Latencies) {
		cpu, took = l.Measure(b, s)
		return took
	})
	t.Add(prefix+"µs of CPU per delivery", s.Name, cpu)
}

// measureRate returns the deliveries per second.
func measureRate(b *testing.B, l crowd.Load, s *crowd.Server) float64 {
	b.Helper()
	syscall.Sync()
	c := l.Prepare(b, s)
	defer c.Leave()
	before, began := c.Got, time.Now()
	l.Run(c, pathSpan)
	return float64(c.Got-before) / time.Since(began).Seconds()
}
