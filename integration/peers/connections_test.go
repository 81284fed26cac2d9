package peers

import (
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkConnections measures what connections cost a server: memory while they
// are idle, and CPU to connect. Memory is always that of a new process.
func BenchmarkConnections(b *testing.B) {
	proc.DivideCPUs(b)
	memory, cpu := report.NewTable("memory", "KiB of memory per idle connection"), report.NewTable("connect", "µs of CPU per connection")
	peers, overTLS := peer.All(b), peer.OverTLS(b)
	for round := range rig.Rounds(b) {
		for _, p := range rig.InTurn(round, peers) {
			s := p.Start(b)
			idle := measureIdle(b, s, crowd.OneTopic)
			memory.Add("WebSocket, all on one topic", p.Name, idle.kib)
			cpu.Add("connect a WebSocket", p.Name, idle.cpu)
			if s.Where != nil {
				cpu.Add("reconnect and replay 10 missed events", p.Name, measureRecovery(b, s))
			}
			s.End()
			s = p.Start(b)
			memory.Add("WebSocket, each on its own topic", p.Name, measureIdle(b, s, crowd.OwnTopic).kib)
			s.End()
		}
		for _, p := range rig.InTurn(round, overTLS) {
			cpu.Add("connect over TLS 1.3", p.Name, measureConnectOverTLS(b, p))
		}
	}
	memory.Write(b)
	cpu.Write(b)
}

// idleCost is what each idle connection costs a server.
type idleCost struct {
	kib float64 // of memory
	cpu float64 // µs to connect
}

// measureIdle connects many readers to a server that has just started. Some
// connect before, so that what is needed once for all is there.
func measureIdle(b *testing.B, s *crowd.Server, topicOf func(int) int) idleCost {
	b.Helper()
	const before = 100
	c := crowd.New(b, s, s.Publish, crowd.WebSocket)
	defer c.Leave()
	c.Gather(before, topicOf, "", 0)
	bytes, cpu := s.ProportionalBytes(b), s.Clock(b)
	c.Gather(crowd.ManyReaders, func(i int) int { return topicOf(before + i) }, "", 0)
	cpu = s.Clock(b) - cpu
	return idleCost{kib: float64(s.ProportionalBytes(b)-bytes) / 1024 / crowd.ManyReaders, cpu: rig.Microseconds(cpu, crowd.ManyReaders)}
}

// measureRecovery has many readers come back at once, each with missed events. It
// returns the µs of the server's CPU for each reader.
func measureRecovery(b *testing.B, s *crowd.Server) float64 {
	b.Helper()
	const missed = 10
	c := crowd.New(b, s, s.Publish, crowd.WebSocket)
	defer c.Leave()
	place := c.FirstPlace(crowd.KeptTopic)
	topics := make([]int, missed)
	for i := range topics {
		topics[i] = crowd.KeptTopic
	}
	c.PublishEvents(topics)
	c.Rest()
	cpu := s.Clock(b)
	c.Gather(crowd.ManyReaders, func(int) int { return crowd.KeptTopic }, place, 1)
	c.Until("missed events", func() bool { return c.Got == crowd.ManyReaders*missed })
	return rig.Microseconds(s.Clock(b)-cpu, crowd.ManyReaders)
}

// measureConnectOverTLS connects readers over TLS 1.3 to a new process of a peer, and returns its µs of CPU for each.
func measureConnectOverTLS(b *testing.B, p peer.Peer) float64 {
	b.Helper()
	const n = 2000
	s := p.Start(b)
	defer s.End()
	c := crowd.NewTLS(b, s)
	defer c.Leave()
	c.Gather(100)
	cpu := s.Clock(b)
	c.Gather(n)
	return rig.Microseconds(s.Clock(b)-cpu, n)
}
