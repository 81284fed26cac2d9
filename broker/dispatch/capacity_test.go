package dispatch

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/protocol"
)

// crowd registers webhooks for the topic "crowd", each at its own host.
func (c *cluster) crowd(webhooks int, answer answerer) {
	for i := range webhooks {
		host := fmt.Sprintf("h%d.example", i)
		c.network.serve(host, answer)
		c.create(protocol.WebhookSpec{URL: "https://" + host, Topics: []string{"crowd"}})
	}
}

// wantPrompt checks that an event of the topic "healthy" reaches a.example within 90 ms.
func (c *cluster) wantPrompt(when string) {
	c.t.Helper()
	before := len(c.network.requests("a.example"))
	c.publish("healthy", "x")
	time.Sleep(90 * time.Millisecond)
	if len(c.network.requests("a.example")) == before {
		c.t.Fatalf("%s: the healthy endpoint got no request within 90 ms", when)
	}
}

func TestSlowEndpointsDoNotDelayAHealthyOne(t *testing.T) {
	for name, tc := range map[string]struct {
		slow, connections      int
		took                   time.Duration
		healthyKnown, wereFast bool
	}{
		"before any response":            {slow: 400, took: 5 * time.Second},
		"all turn slow at once":          {slow: 400, took: 5 * time.Second, wereFast: true},
		"more than connections":          {slow: 200, connections: 64, took: 5 * time.Second, healthyKnown: true},
		"moderately slow":                {slow: 200, connections: 64, took: 400 * time.Millisecond, healthyKnown: true},
		"thousands":                      {slow: 4000, took: 5 * time.Second, healthyKnown: true},
		"thousands, before any response": {slow: 4000, connections: 16384, took: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && tc.slow > 400 {
				t.Skip("registers thousands of webhooks")
			}
			testCluster(t, 1, Options{NoVerify: true, Connections: tc.connections}, func(t *testing.T, c *cluster) {
				c.crowd(tc.slow, func(r request) (int, http.Header, error) {
					if tc.wereFast && r.n <= 3 {
						return 200, nil, nil
					}
					return slowly(tc.took)(r)
				})
				c.create(protocol.WebhookSpec{Topics: []string{"healthy"}})
				if tc.healthyKnown {
					c.wantPrompt("alone")
				}
				c.publishMany("crowd", 12)
				for round := range 12 {
					time.Sleep(time.Duration(1+round) * 200 * time.Millisecond)
					c.wantPrompt(fmt.Sprint("round ", round))
				}
				if got, most := c.network.peak(), pacing.NewSlots(tc.connections, 1).Probe().Limit(); got > most {
					t.Errorf("got %d requests at a time, want at most %d", got, most)
				}
			})
		})
	}
}

func TestEveryEndpointOfAFullNodeGetsAllEvents(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true, Connections: 64}, func(t *testing.T, c *cluster) {
		const webhooks, events = 90, maxOffers/90 + 5
		c.crowd(webhooks, func(r request) (int, http.Header, error) {
			if r.n == 10 {
				return down(r)
			}
			return slowly(2 * time.Second >> (r.n / 2))(r) // it passes through every class
		})
		c.publishMany("crowd", events)
		time.Sleep(2 * time.Minute)
		if got := c.Stats(); got.Delivered != webhooks*events || got.InFlight != 0 {
			t.Errorf("got %d deliveries and %d requests in flight, want %d and 0", got.Delivered, got.InFlight, webhooks*events)
		}
	})
}

func TestTheBytesInFlightAreBounded(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		const size = 1 << 20
		c.crowd(100, hang)
		c.create(protocol.WebhookSpec{Topics: []string{"healthy"}})
		c.wantPrompt("alone")
		c.publish("crowd", strings.Repeat("x", size))
		time.Sleep(5 * time.Second)
		if got := c.network.peak() * size; got < maxBytesInFlight/4 || got > maxBytesInFlight {
			t.Errorf("got %d bytes in flight, want a large part of %d", got, maxBytesInFlight)
		}
		c.wantPrompt("beside large events")
	})
}

func TestABurstOpensFewConnectionsAtATime(t *testing.T) {
	for _, connected := range []bool{false, true} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			const hosts, atOnce = 100, testProcessors * connectingPerCPU
			c.crowd(hosts, func(r request) (int, http.Header, error) {
				if connected {
					httptrace.ContextClientTrace(r.ctx).GotConn(httptrace.GotConnInfo{Reused: true})
				}
				return hang(r)
			})
			synctest.Wait()
			c.publish("crowd", "x")
			time.Sleep(connectingFor / 2)
			for round := 1; round <= 3; round++ {
				want := round * atOnce
				if connected {
					want = hosts
				}
				if got := c.Stats().InFlight; got != want {
					t.Errorf("connected %v, round %d: got %d requests, want %d", connected, round, got, want)
				}
				time.Sleep(connectingFor)
			}
		})
	}
}
