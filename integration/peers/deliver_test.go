package peers

import (
	"syscall"
	"testing"
	"time"
)

const (
	manyReaders = 10_000
	manyTopics  = 3500 // the crowds of all servers are connected at the same time
)

// loads are the ways of delivering that are compared.
var loads = []load{
	{name: "one topic, 10,000 WebSockets, an event at a time", kind: webSocket, readers: manyReaders, burst: 1, window: 1, timed: true},
	{name: "one topic, 10,000 SSE streams, an event at a time", kind: sse, readers: manyReaders, burst: 1, window: 1},
	{name: "one topic, 1,000 WebSockets, 64 events in flight", kind: webSocket, readers: 1000, burst: 32, window: 64},
	{name: "3,500 topics with a WebSocket each", kind: webSocket, readers: manyTopics, own: true, burst: 100, window: 1000},
	{name: "the same with ephemeral events", kind: webSocket, readers: manyTopics, own: true, unkept: true, burst: 100, window: 1000},
}

// BenchmarkDeliver measures what it costs a server to bring an event to a reader.
func BenchmarkDeliver(b *testing.B) {
	servers := startPeers(b)
	cpu, latency := newTable("deliver", "µs of CPU per delivery"), newTable("deliver-latency", "ms from publish to delivery")
	for round := range rounds(b) {
		for _, l := range loads {
			if l.own {
				l.measureInTurns(b, inTurn(round, servers), cpu)
				continue
			}
			for _, s := range inTurn(round, servers) {
				if !s.serves(l.kind) {
					continue
				}
				measure := func() latencies {
					each, took := l.measure(b, s)
					cpu.add(l.name, s.name, each)
					return took
				}
				if l.timed {
					latency.measureLatencies(b, l.name, s.name, []*process{s.process}, measure)
				} else {
					measure()
				}
			}
		}
	}
	cpu.write(b)
	latency.write(b)
}

// load is one way to publish to a crowd.
type load struct {
	name    string
	kind    kind
	readers int
	own     bool // each reader has a topic of its own
	unkept  bool // events need not be stored
	burst   int  // events of one write
	window  int  // most events that somebody has not got yet
	rate    int  // events per second, instead of burst and window
	timed   bool // measure the latency of each delivery
}

// measure gathers the load's readers at a server, publishes for a while, and
// returns the µs of the server's CPU for each event that a reader got, and the latencies if it is timed.
func (l load) measure(b *testing.B, s *server) (float64, latencies) {
	b.Helper()
	syscall.Sync() // writeback of the build or of an earlier load would stall this load's syncs
	c := l.prepare(b, s)
	defer c.leave()
	lasts := span
	if l.timed {
		c.sent, lasts = map[record]time.Time{}, tailSpan
	}
	cpu, before := s.clock(b), c.got
	l.run(c, lasts)
	return microseconds(s.clock(b)-cpu, c.got-before), c.took
}

// measureInTurns adds the median of many short, alternating turns. With a topic per reader, the machine's changes of
// speed between two long ones exceed the differences between servers.
func (l load) measureInTurns(b *testing.B, servers []*server, cpu *table) {
	b.Helper()
	const turns = 11
	crowds, costs := make([]*crowd, len(servers)), make([][]float64, len(servers))
	for i, s := range servers {
		crowds[i] = l.prepare(b, s)
		defer crowds[i].leave()
	}
	syscall.Sync()
	for range turns {
		for i, s := range servers {
			used, before := s.clock(b), crowds[i].got
			l.run(crowds[i], warm)
			costs[i] = append(costs[i], microseconds(s.clock(b)-used, crowds[i].got-before))
		}
	}
	for i, s := range servers {
		cpu.add(l.name, s.name, median(costs[i]))
	}
}

// prepare connects the load's subscribers and warms the server up.
func (l load) prepare(b *testing.B, s *server) *crowd {
	b.Helper()
	p := s.publish
	if l.unkept && s.unkept.appendAll != nil {
		p = s.unkept
	}
	c := newCrowd(b, s, p, l.kind)
	switch {
	case l.kind == longPoll:
		c.gather(l.readers, oneTopic, c.firstPlace(0), 1)
	case l.own:
		c.gather(l.readers, ownTopic, "", 0)
	default:
		c.gather(l.readers, oneTopic, "", 0)
	}
	c.rest() // a garbage collection that the connections began can outlast the warm-up
	l.run(c, warm)
	return c
}

// run publishes for a while, and returns when everybody has everything.
func (l load) run(c *crowd, span time.Duration) {
	c.b.Helper()
	if l.rate > 0 {
		l.runSteadily(c, span)
		return
	}
	each := l.readers
	if l.own {
		each = 1
	}
	first, got := c.published, c.got
	open := func() int { return c.published - first - (c.got-got)/each }
	topics := make([]int, l.burst)
	for deadline := time.Now().Add(span); time.Now().Before(deadline); {
		for open()+l.burst <= l.window {
			if l.own {
				for i := range topics {
					topics[i] = (c.published + i) % l.readers
				}
			}
			c.publishEvents(topics)
		}
		full := open()
		c.until("events", func() bool { return open() < full })
	}
	c.until("the last events", func() bool { return open() == 0 })
}

// microseconds is the part of each of n.
func microseconds(cpu time.Duration, n int) float64 { return cpu.Seconds() * 1e6 / float64(n) }
