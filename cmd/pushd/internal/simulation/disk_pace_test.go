package simulation

import (
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAShortDiskDelaysOnlyWritesThatCompeteWithABacklog(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster for each case")
	}
	const (
		backlog = 2 * mib / largeEvent
		atOnce  = time.Second
		later   = 2 * spaceWithin
	)
	for name, want := range map[string]struct {
		kind     readerKind
		group    string // of the reader; the writes go to "feed"
		waiting  int    // events that the reader got before the shortage
		shortFor time.Duration
		delayed  bool
	}{
		"a webhook without events":         {healthyWebhook, "orders", 0, atOnce, false},
		"a webhook that keeps up":          {healthyWebhook, "feed", backlog, atOnce, false},
		"a tiny backlog":                   {pausedWebhook, "orders", 1, atOnce, false},
		"a backlog that has yet to be cut": {pausedWebhook, "orders", backlog, atOnce, true},
		"a backlog within its limits":      {pausedWebhook, "orders", backlog, later, false},
		"jobs, which are never cut":        {abandonedConsumer, "orders", backlog, later, false},
		"a backlog that the writes extend": {pausedWebhook, "feed", backlog, later, true},
	} {
		t.Run(name, func(t *testing.T) {
			onSmallVolumes(t, 1, func(c *finiteCluster) {
				c.putPolicy(protocol.Policy{Pattern: "app.**", MaxEvents: backlog, WhenFull: protocol.WhenFullReject})
				r := c.addReader(want.kind, want.group)
				c.must(c.offer(r.prefix, 1, want.waiting, largeEvent))
				time.Sleep(spaceWithin)
				c.leave(1.9)
				time.Sleep(want.shortFor + 2*time.Second) // nodes compare their space every 2 s
				c.slowest = 0
				c.must(c.offer("app.feed", 1, 4, largeEvent))
				if delayed := c.slowest > 100*time.Millisecond; delayed != want.delayed {
					c.Errorf("a write took %v, want delayed = %t; %s", c.slowest, want.delayed, c.describeSpace())
				}
			})
		})
	}
}
