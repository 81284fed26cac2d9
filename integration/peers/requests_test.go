package peers

import (
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkRequests measures what single HTTP requests cost a server: polls, and
// publishing by POST. centrifuge and NATS take neither.
func BenchmarkRequests(b *testing.B) {
	const clients = 64 // each waits for its answer
	servers := peer.StartAll(b)
	cpu := report.NewTable("requests", "µs of CPU per request")
	polls := crowd.Load{Kind: crowd.LongPoll, Readers: 1000, Burst: 1, Window: 1}
	for round := range rig.Rounds(b) {
		for _, s := range rig.InTurn(round, servers) {
			if !s.Serves(crowd.Post) {
				continue
			}
			cpu.Add("publish by POST", s.Name, measureRequests(b, s, crowd.Post, clients))
			cpu.Add("short poll, nothing new", s.Name, measureRequests(b, s, crowd.ShortPoll, clients))
			each, _ := polls.Measure(b, s)
			cpu.Add("long poll, returning an event", s.Name, each)
		}
	}
	cpu.Write(b)
}

// measureRequests has n connections ask again and again, and returns the µs of
// the server's CPU for each answer.
func measureRequests(b *testing.B, s *crowd.Server, k crowd.Kind, n int) float64 {
	b.Helper()
	c := crowd.New(b, s, s.Publish, k)
	defer c.Leave()
	place, topicOf := "", crowd.OwnTopic
	if k == crowd.ShortPoll {
		place, topicOf = c.FirstPlace(0), crowd.OneTopic
	}
	c.Gather(n, topicOf, place, 0)
	c.AnswersFor(rig.Warm)
	cpu, before := s.Clock(b), c.Got
	c.AnswersFor(rig.Span)
	return rig.Microseconds(s.Clock(b)-cpu, c.Got-before)
}
