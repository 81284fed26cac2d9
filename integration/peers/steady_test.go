package peers

import (
	"syscall"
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
	ephemeral := steadyLoad
	ephemeral.unkept = true
	for round := range rounds(b) {
		for _, s := range inTurn(round, servers) {
			steadyLoad.addRows(b, t, "", s)
			if s.unkept.appendAll != nil || s.name == "centrifuge" {
				ephemeral.addRows(b, t, "with ephemeral events: ", s)
			}
		}
		for _, s := range inTurn(round, paced) {
			steadyLoad.addRows(b, t, "with a 4 ms commit interval: ", s)
		}
	}
	t.write(b)
}

// BenchmarkSteadySynced compares single servers that sync each event before they deliver it. Its steady rate is one
// that both sustain.
func BenchmarkSteadySynced(b *testing.B) {
	defer letHalt()()
	divide(b)
	servers := append(perBuild(func(v build) *server { return v.node().start(b) }), startSingleJetStream(b))
	slow, peak := steadyLoad, load{kind: webSocket, readers: manyReaders, own: true, burst: 8, window: 64}
	slow.rate = 500
	steady, rate := newTable("synced", "10,000 topics, a steady 500 events/s"), newTable("synced-rate", "Events delivered per second")
	rate.more = true
	for round := range rounds(b) {
		for _, s := range inTurn(round, servers) {
			slow.addRows(b, steady, "", s)
			rate.add("10,000 topics, 64 in flight", s.name, peak.measureRate(b, s))
		}
	}
	steady.write(b)
	rate.write(b)
}

// addRows adds a server's latencies and CPU under a timed load, in rows with a prefix.
func (l load) addRows(b *testing.B, t *table, prefix string, s *server) {
	b.Helper()
	var cpu float64
	t.measureLatencies(b, prefix+"ms until delivery", s.name, []*process{s.process}, func() (took latencies) {
		cpu, took = l.measure(b, s)
		return took
	})
	t.add(prefix+"µs of CPU per delivery", s.name, cpu)
}

// measureRate returns the deliveries per second.
func (l load) measureRate(b *testing.B, s *server) float64 {
	b.Helper()
	syscall.Sync()
	c := l.prepare(b, s)
	defer c.leave()
	before, began := c.got, time.Now()
	l.run(c, pathSpan)
	return float64(c.got-before) / time.Since(began).Seconds()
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
