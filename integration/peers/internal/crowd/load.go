package crowd

import (
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Load is one way to publish to a crowd.
type Load struct {
	Name    string
	Kind    Kind
	Readers int
	Own     bool // each reader has a topic of its own
	Unkept  bool // events need not be stored
	Burst   int  // events of one write
	Window  int  // most events that somebody has not got yet
	Rate    int  // events per second, instead of Burst and Window
	Timed   bool // measure the latency of each delivery
}

// Measure gathers the load's readers at a server, publishes for a while, and
// returns the µs of the server's CPU for each event that a reader got, and the latencies if it is timed.
func (l Load) Measure(b *testing.B, s *Server) (float64, rig.Latencies) {
	b.Helper()
	syscall.Sync() // writeback of the build or of an earlier load would stall this load's syncs
	c := l.Prepare(b, s)
	defer c.Leave()
	lasts := rig.Span
	if l.Timed {
		c.TimeDeliveries()
		lasts = rig.TailSpan
	}
	cpu, before := s.Clock(b), c.Got
	l.Run(c, lasts)
	return rig.Microseconds(s.Clock(b)-cpu, c.Got-before), c.Took
}

// Prepare connects the load's subscribers and warms the server up.
func (l Load) Prepare(b *testing.B, s *Server) *Crowd {
	b.Helper()
	p := s.Publish
	if l.Unkept && s.Unkept.AppendAll != nil {
		p = s.Unkept
	}
	c := New(b, s, p, l.Kind)
	switch {
	case l.Kind == LongPoll:
		c.Gather(l.Readers, OneTopic, c.FirstPlace(0), 1)
	case l.Own:
		c.Gather(l.Readers, OwnTopic, "", 0)
	default:
		c.Gather(l.Readers, OneTopic, "", 0)
	}
	c.Rest() // a garbage collection that the connections began can outlast the warm-up
	l.Run(c, rig.Warm)
	return c
}

// Run publishes for a while, and returns when everybody has everything.
func (l Load) Run(c *Crowd, span time.Duration) {
	c.b.Helper()
	if l.Rate > 0 {
		l.runSteadily(c, span)
		return
	}
	each := l.Readers
	if l.Own {
		each = 1
	}
	first, got := c.published, c.Got
	open := func() int { return c.published - first - (c.Got-got)/each }
	topics := make([]int, l.Burst)
	for deadline := time.Now().Add(span); time.Now().Before(deadline); {
		for open()+l.Burst <= l.Window {
			if l.Own {
				for i := range topics {
					topics[i] = (c.published + i) % l.Readers
				}
			}
			c.PublishEvents(topics)
		}
		full := open()
		c.Until("events", func() bool { return open() < full })
	}
	c.Until("the last events", func() bool { return open() == 0 })
}

// runSteadily publishes the events that are due about every millisecond, whether or not earlier ones have arrived.
func (l Load) runSteadily(c *Crowd, span time.Duration) {
	c.b.Helper()
	first, got := c.published, c.Got
	var topics []int
	for began := time.Now(); time.Since(began) < span; c.turn(time.Millisecond) {
		topics = topics[:0]
		for n := c.published; n-first < int(time.Since(began).Seconds()*float64(l.Rate)); n++ {
			topics = append(topics, n%l.Readers)
		}
		if len(topics) > 0 {
			c.PublishEvents(topics)
		}
	}
	c.Until("the last events", func() bool { return c.Got-got == c.published-first })
}
