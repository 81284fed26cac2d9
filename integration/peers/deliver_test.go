package peers

import (
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const manyTopics = 3500 // the crowds of all servers are connected at the same time

// loads are the ways of delivering that are compared.
var loads = []crowd.Load{
	{Name: "one topic, 10,000 WebSockets, an event at a time", Kind: crowd.WebSocket, Readers: crowd.ManyReaders, Burst: 1, Window: 1, Timed: true},
	{Name: "one topic, 10,000 SSE streams, an event at a time", Kind: crowd.SSE, Readers: crowd.ManyReaders, Burst: 1, Window: 1},
	{Name: "one topic, 1,000 WebSockets, 64 events in flight", Kind: crowd.WebSocket, Readers: 1000, Burst: 32, Window: 64},
	{Name: "3,500 topics with a WebSocket each", Kind: crowd.WebSocket, Readers: manyTopics, Own: true, Burst: 100, Window: 1000},
	{Name: "the same with ephemeral events", Kind: crowd.WebSocket, Readers: manyTopics, Own: true, Unkept: true, Burst: 100, Window: 1000},
}

// BenchmarkDeliver measures what it costs a server to bring an event to a reader.
func BenchmarkDeliver(b *testing.B) {
	servers := peer.StartAll(b)
	cpu, latency := report.NewTable("deliver", "µs of CPU per delivery"), report.NewTable("deliver-latency", "ms from publish to delivery")
	for round := range rig.Rounds(b) {
		for _, l := range loads {
			if l.Own {
				measureInTurns(b, l, rig.InTurn(round, servers), cpu)
				continue
			}
			for _, s := range rig.InTurn(round, servers) {
				if !s.Serves(l.Kind) {
					continue
				}
				measure := func() rig.Latencies {
					each, took := l.Measure(b, s)
					cpu.Add(l.Name, s.Name, each)
					return took
				}
				if l.Timed {
					latency.MeasureLatencies(b, l.Name, s.Name, []*proc.Process{s.Process}, measure)
				} else {
					measure()
				}
			}
		}
	}
	cpu.Write(b)
	latency.Write(b)
}

// measureInTurns adds the median of many short, alternating turns. With a topic per reader, the machine's changes of
// speed between two long ones exceed the differences between servers.
func measureInTurns(b *testing.B, l crowd.Load, servers []*crowd.Server, cpu *report.Table) {
	b.Helper()
	const turns = 11
	crowds, costs := make([]*crowd.Crowd, len(servers)), make([][]float64, len(servers))
	for i, s := range servers {
		crowds[i] = l.Prepare(b, s)
		defer crowds[i].Leave()
	}
	syscall.Sync()
	for range turns {
		for i, s := range servers {
			used, before := s.Clock(b), crowds[i].Got
			l.Run(crowds[i], rig.Warm)
			costs[i] = append(costs[i], rig.Microseconds(s.Clock(b)-used, crowds[i].Got-before))
		}
	}
	for i, s := range servers {
		cpu.Add(l.Name, s.Name, rig.Median(costs[i]))
	}
}
