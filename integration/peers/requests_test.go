package peers

import (
	"testing"
	"time"
)

// BenchmarkRequests measures what single HTTP requests cost a server: polls, and
// publishing by POST. centrifuge and NATS take neither.
func BenchmarkRequests(b *testing.B) {
	const clients = 64 // each waits for its answer
	servers := startPeers(b)
	cpu := newTable("requests", "µs of CPU per request")
	polls := load{kind: longPoll, readers: 1000, burst: 1, window: 1}
	for round := range rounds(b) {
		for _, s := range inTurn(round, servers) {
			if !s.serves(post) {
				continue
			}
			cpu.add("publish by POST", s.name, measureRequests(b, s, post, clients))
			cpu.add("short poll, nothing new", s.name, measureRequests(b, s, shortPoll, clients))
			each, _ := polls.measure(b, s)
			cpu.add("long poll, returning an event", s.name, each)
		}
	}
	cpu.write(b)
}

// measureRequests has n connections ask again and again, and returns the µs of
// the server's CPU for each answer.
func measureRequests(b *testing.B, s *server, k kind, n int) float64 {
	b.Helper()
	c := newCrowd(b, s, s.publish, k)
	defer c.leave()
	place, topicOf := "", ownTopic
	if k == shortPoll {
		place, topicOf = c.firstPlace(0), oneTopic
	}
	c.gather(n, topicOf, place, 0)
	c.answersFor(warm)
	cpu, before := s.clock(b), c.got
	c.answersFor(span)
	return microseconds(s.clock(b)-cpu, c.got-before)
}

func (c *crowd) answersFor(span time.Duration) {
	c.b.Helper()
	deadline := time.Now().Add(span)
	c.until("answers", func() bool { return time.Now().After(deadline) })
}
