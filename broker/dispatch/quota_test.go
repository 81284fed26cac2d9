package dispatch

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// rateDuring returns the requests per second to a.example while f runs.
func (c *cluster) rateDuring(f func()) float64 {
	before, began := len(c.network.requests("a.example")), time.Now()
	f()
	return float64(len(c.network.requests("a.example"))-before) / time.Since(began).Seconds()
}

// wantRate checks the requests per second after the nodes have had time to adapt.
func (c *cluster) wantRate(want float64) {
	c.t.Helper()
	time.Sleep(2 * time.Second)
	if got := c.rateDuring(func() { time.Sleep(4 * time.Second) }); got < 0.9*want || got > 1.02*want+0.75 {
		c.t.Errorf("got %.1f requests per second, want %v", got, want)
	}
}

func TestAnEndpointGetsItsLimitsFromThreeNodes(t *testing.T) {
	for name, tc := range map[string]struct {
		spec      protocol.WebhookSpec
		took      time.Duration
		perSecond float64
	}{
		"concurrency 8":             {protocol.WebhookSpec{Concurrency: 8}, 50 * time.Millisecond, 160},
		"an owner's concurrency 64": {protocol.WebhookSpec{Concurrency: 64, Owner: "a"}, 200 * time.Millisecond, 320},
		"rate 30":                   {protocol.WebhookSpec{Rate: 30}, 50 * time.Millisecond, 30},
		"rate 9, ordered":           {protocol.WebhookSpec{Rate: 9, Ordering: orderingOrdered}, 20 * time.Millisecond, 9},
	} {
		for _, load := range []struct {
			pattern bool
			busy    uint16
		}{{false, 1}, {true, 1}, {true, 2}, {true, 3}} {
			t.Run(fmt.Sprintf("%s %+v", name, load), func(t *testing.T) {
				testCluster(t, 6, trusting, func(t *testing.T, c *cluster) {
					c.spread(3)
					c.network.serve("a.example", slowly(tc.took))
					spec := tc.spec
					if !load.pattern {
						spec.Topics = []string{c.topicIn(0)}
					}
					w := c.create(spec)
					for p := range load.busy {
						c.publishMany(c.topicIn(p), int(7*tc.perSecond))
					}
					c.wantRate(tc.perSecond)
					if got := c.network.peak(); got > w.Concurrency {
						t.Errorf("got %d requests at a time, want at most %d", got, w.Concurrency)
					}
				})
			})
		}
	}
}

// testLoan runs a test in which the first of three nodes has borrowed all shares of a webhook.
func testLoan(t *testing.T, spec protocol.WebhookSpec, run func(t *testing.T, c *cluster)) {
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		c.spread(3)
		c.network.serve("a.example", slowly(100*time.Millisecond))
		c.create(spec)
		c.publishMany(c.topicIn(0), 1800)
		time.Sleep(2 * time.Second)
		run(t, c)
		if got := c.network.peak(); got > defaultConcurrency {
			t.Errorf("got %d requests at a time, want at most %d", got, defaultConcurrency)
		}
	})
}

func TestALenderGetsItsSharesBackWithinTheLimits(t *testing.T) {
	for rate, limit := range map[float64]float64{0: 80, 30: 30} {
		testLoan(t, protocol.WebhookSpec{Rate: rate}, func(t *testing.T, c *cluster) {
			got := c.rateDuring(func() {
				for i := range 12 {
					c.publish(c.topicIn(uint16(1+i%2)), "good")
					time.Sleep(400 * time.Millisecond)
					c.wantGood("from a lender", i+1)
					time.Sleep(time.Duration(i) * 130 * time.Millisecond)
				}
			})
			if got < 0.75*limit || got > 1.02*limit {
				t.Errorf("got %.1f requests per second, want most of %v", got, limit)
			}
			c.publishMany(c.topicIn(1), 1000)
			c.wantRate(limit)
		})
	}
}

func TestLoansEndWhenTheBorrowerIsCutOff(t *testing.T) {
	testLoan(t, protocol.WebhookSpec{}, func(t *testing.T, c *cluster) {
		c.nodes[0].cut.Store(true)
		c.publishMany(c.topicIn(1), 1000)
		c.wantRate(80)
		if got := c.nodes[0].d.Stats().InFlight; got > 3 {
			t.Errorf("got %d requests from the node that is cut off, want only its own 3", got)
		}
	})
}

func TestSharesFollowAChangeOfLeader(t *testing.T) {
	testLoan(t, protocol.WebhookSpec{}, func(t *testing.T, c *cluster) {
		c.nodes[0].d.Drain(ctx, 0)
		c.nodes[0].leads.Store(false)
		c.nodes[1].skips.And(^uint64(1))
		c.wantRate(80)
	})
}

func TestBorrowingEndsWithTheBacklog(t *testing.T) {
	testLoan(t, protocol.WebhookSpec{Rate: 30}, func(t *testing.T, c *cluster) {
		time.Sleep(70 * time.Second)
		if g := c.nodes[0].d.engine.Probe().Glance(nil); g.Borrowing || g.Sleeping > 0 {
			t.Errorf("got %+v on an idle node, want no rounds and no timers", g)
		}
	})
}

func TestANodeBorrowsOnlyThroughAskStorage(t *testing.T) {
	alone := trusting
	alone.AskStorage = func(context.Context, []byte) [][]byte { return nil }
	testCluster(t, 2, alone, func(t *testing.T, c *cluster) {
		c.spread(2)
		c.network.serve("a.example", slowly(100*time.Millisecond))
		c.create(protocol.WebhookSpec{})
		c.publishMany(c.topicIn(0), 600)
		c.wantRate(40) // its own half of the concurrency
	})
}
