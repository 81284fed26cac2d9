package peers

import (
	"testing"
	"time"
)

// steadyLoad publishes at a fixed rate below every server's capacity, so that little is batched and latency is not queueing time.
var steadyLoad = load{name: "10,000 topics, a steady 2,000 events/s", kind: webSocket, readers: manyReaders, own: true, rate: 2000, timed: true}

// BenchmarkSteady measures a topic per user at a steady rate. The processors may halt, as in production: while they are
// kept awake, a virtual machine's CPU quota stalls every server for milliseconds.
func BenchmarkSteady(b *testing.B) {
	defer letHalt()()
	servers := append(startPeers(b), startBareServer(b))
	paced := perBuild(func(v build) *server { return v.node("--commit-interval", "4ms").start(b) })
	t := newTable(steadySection, steadyLoad.name)
	t.against = []string{"centrifuge", bareName}
	measure := func(row string, s *server) {
		var cpu float64
		t.measureLatencies(b, row+"ms until delivery", s.name, []*process{s.process}, func() (took latencies) {
			cpu, took = steadyLoad.measure(b, s)
			return took
		})
		t.add(row+"µs of CPU per delivery", s.name, cpu)
	}
	for round := range rounds(b) {
		for _, s := range inTurn(round, servers) {
			measure("", s)
		}
		for _, s := range inTurn(round, paced) {
			measure("with a 4 ms commit interval: ", s)
		}
	}
	t.write(b)
}

const steadySection = "steady"

// runSteadily publishes the events that are due about every millisecond, whether or not earlier ones have arrived.
func (l load) runSteadily(c *crowd, span time.Duration) {
	c.b.Helper()
	first, got := c.published, c.got
	var topics []int
	for began := time.Now(); time.Since(began) < span; c.turn(time.Millisecond) {
		topics = topics[:0]
		for n := c.published; n-first < int(time.Since(began).Seconds()*float64(l.rate)); n++ {
			topics = append(topics, n%l.readers)
		}
		if len(topics) > 0 {
			c.publishEvents(topics)
		}
	}
	c.until("the last events", func() bool { return c.got-got == c.published-first })
}
