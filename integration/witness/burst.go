package witness

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
)

const (
	hotTopic     = "witness.burst.hot"
	failingTopic = "witness.burst.failing"
	coldTopic    = "witness.burst.cold"

	bursts       = 3
	burstBatch   = 1000
	hotBatches   = 13 // of each burst: more than the default retention of 10,000 events
	failBatches  = 3  // more events than a partition keeps open for one consumer
	failingDelay = time.Hour
)

// newBurst returns a consumer with default retention, a topic whose backlog exceeds it, a topic whose jobs all fail,
// and a quiet one.
func newBurst() *consumer {
	c := &consumer{name: "burst", pattern: "witness.burst.*", topics: []string{hotTopic, coldTopic, failingTopic}, batch: protocol.MaxPullEvents}
	c.publish = c.publishBursts
	return c
}

func (c *consumer) publishBursts(chance *rand.Rand) {
	w := c.witness
	repeat := func(topic string, batches int) {
		for i := 0; i < batches && w.pause(chance, 0.2); i++ {
			w.publishTo(chance, slices.Repeat([]string{topic}, burstBatch)...)
		}
	}
	repeat(failingTopic, failBatches)
	for range bursts {
		repeat(hotTopic, hotBatches)
		for i := 0; i < 100 && w.pause(chance, 8); i++ {
			w.publishTo(chance, coldTopic)
		}
	}
}

// postponeFailing nacks the jobs of the failing topic for longer than any test runs, and returns the others.
func (c *consumer) postponeFailing(chance *rand.Rand, batch []held) (others []held) {
	var failing []held
	for _, h := range batch {
		if h.Topic == failingTopic && !c.recovered {
			failing = append(failing, h)
		} else {
			others = append(others, h)
		}
	}
	c.settle(chance, oracle.Nack, failing)
	return others
}

// drainBesideFailing finishes the other topics while the failing one still waits. Then it ends the delays.
func (c *consumer) drainBesideFailing(chance *rand.Rand) {
	c.report(c.finish(chance, func() error {
		c.readDeadLetters(chance)
		return c.unfinishedOf(hotTopic, coldTopic)
	}))
	c.witness.sleep(longestLease) // the oracle expects no event back before its lease would have expired
	c.recovered = true
	c.witness.insist(chance, http.MethodPost, c.path("/retry"), "{}")
}
