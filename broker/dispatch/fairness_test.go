package dispatch

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestSlowEndpointsDoNotDelayAnIdleOne(t *testing.T) {
	for name, tc := range map[string]struct {
		owner, other         string
		hooks, hosts, status int
	}{
		"the node, another owner":   {"a", "b", 8, 8, 200},
		"the node, the same owner":  {"a", "a", 8, 8, 200},
		"the node, no owners":       {"", "", 8, 8, 200},
		"a host, one endpoint":      {"a", "b", 1, 1, 200},
		"a host, many endpoints":    {"a", "b", 40, 1, 200},
		"a host, no owners":         {"", "", 2, 1, 200},
		"a host, failing endpoints": {"a", "b", 40, 1, 503},
	} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			slowFrom := time.Now().Add(time.Second)
			for i := range tc.hooks {
				host := fmt.Sprintf("h%d.example", i%tc.hosts)
				c.network.serve(host, func(r request) (int, http.Header, error) {
					if r.at.Before(slowFrom) || r.topic == "idle" {
						return 200, nil, nil
					}
					time.Sleep(12 * time.Second)
					return tc.status, nil, nil
				})
				c.create(protocol.WebhookSpec{URL: "https://" + host, Topics: []string{"busy"}, Concurrency: 32, Owner: tc.owner})
			}
			host := map[bool]string{true: "h0.example", false: "idle.example"}[tc.hosts == 1]
			idle := c.create(protocol.WebhookSpec{URL: "https://" + host, Topics: []string{"idle"}, Owner: tc.other})
			c.publishMany("busy", 12)
			time.Sleep(2 * time.Second)
			c.publishMany("busy", 40)
			for round := range uint64(3) {
				time.Sleep(5 * time.Second)
				c.publish("idle", "x")
				time.Sleep(time.Millisecond)
				if got := c.get(idle.ID).Stats.Delivered; got != round+1 {
					t.Errorf("%s: got %d events delivered at once, want %d", name, got, round+1)
				}
			}
			if most := c.network.peak(); most > tc.hosts*hostFactor*32 {
				t.Errorf("%s: got %d requests at a time", name, most)
			}
		})
	}
}

func TestFailingEndpointsOfOtherOwnersDoNotDelayARetry(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		for i := range 200 {
			host := fmt.Sprintf("h%d.example", i)
			c.network.serve(host, func(r request) (int, http.Header, error) {
				if r.n == 1 {
					return down(r)
				}
				return hang(r)
			})
			c.create(protocol.WebhookSpec{URL: "https://" + host, Topics: []string{"busy"}, Owner: fmt.Sprint(i % 2)})
		}
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			return map[bool]int{true: 503, false: 200}[r.n == 1], nil, nil
		})
		w := c.create(protocol.WebhookSpec{Topics: []string{"other"}, Owner: "b"})
		c.publish("busy", "x")
		time.Sleep(3 * time.Second)
		c.publish("other", "x")
		time.Sleep(3 * time.Second)
		if got := c.get(w.ID).Stats.Delivered; got != 1 {
			t.Errorf("got %d events delivered after 3 s, want 1", got)
		}
	})
}
