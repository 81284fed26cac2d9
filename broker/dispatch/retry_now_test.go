package dispatch

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

var outages = map[string]answerer{
	"backoff":    always(401),
	"breaker":    down,
	"timeout":    hang,
	"suspension": retryAfter(429, "3600"),
}

// afterOutage returns a webhook whose endpoint has failed for the events of every partition, and works again.
func (c *cluster) afterOutage(outage answerer, ordering string) (id string) {
	c.network.serve("a.example", outage)
	id = c.create(protocol.WebhookSpec{Ordering: ordering}).ID
	for p := range c.logs {
		c.publishMany(c.topicIn(uint16(p)), 10)
	}
	time.Sleep(105 * time.Second)
	c.network.serve("a.example", always(200))
	return id
}

func (c *cluster) retryNow(id string) protocol.Webhook {
	c.t.Helper()
	w, err := c.Resume(ctx, id)
	if err != nil {
		c.t.Fatal(err)
	}
	return w
}

func (c *cluster) changeURL(id string) protocol.Webhook {
	c.t.Helper()
	w, err := c.Patch(ctx, id, protocol.WebhookPatch{URL: new("https://a.example/repaired")})
	if err != nil {
		c.t.Fatal(err)
	}
	return w
}

var repairs = map[string]func(*cluster, string) protocol.Webhook{"resume": (*cluster).retryNow, "new URL": (*cluster).changeURL}

func TestARepairedEndpointGetsItsEventsFromAllNodes(t *testing.T) {
	for wait, outage := range outages {
		for action, repair := range repairs {
			t.Run(wait+", "+action, func(t *testing.T) {
				testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
					c.spread(3)
					id := c.afterOutage(outage, orderingParallel)
					hanging := 0
					for _, n := range c.nodes {
						hanging += n.d.Stats().InFlight
					}
					repair(c, id)
					time.Sleep(time.Second)
					if got := c.get(id).Lag.Events; got > uint64(hanging) {
						t.Errorf("got a lag of %d after a second, want only the %d requests that hang", got, hanging)
					}
					time.Sleep(attemptTimeout)
					c.wantLag(id, 0)
				})
			})
		}
	}
}

func TestARepairOutlastsAChangeOfLeader(t *testing.T) {
	for wait, outage := range outages {
		for action, repair := range repairs {
			t.Run(wait+", "+action, func(t *testing.T) {
				testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
					id := c.afterOutage(outage, orderingOrdered)
					c.network.serve("a.example", slowly(100*time.Millisecond))
					c.nodes[0].leads.Store(false) // the request arrives during an election
					time.AfterFunc(time.Second, func() { c.members()[0].leads.Store(true) })
					repair(c, id)
					c.crashLeader()
					time.Sleep(2 * time.Second)
					c.wantLag(id, 0)
				})
			})
		}
	}
}

func TestAResumeThatMissesAPartitionSaysSoAndRetriesTheOthersOnce(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.spread(2)
		id := c.afterOutage(always(401), orderingOrdered)
		c.network.serve("a.example", always(401))
		c.nodes[0].cut.Store(true)
		before := len(c.network.requests("a.example"))
		if got := c.retryNow(id).StateReason; !strings.Contains(got, unconfirmedRetry) {
			t.Errorf("got the state_reason %q, want %q", got, unconfirmedRetry)
		}
		if got := len(c.network.requests("a.example")) - before; got != 1 {
			t.Errorf("got %d requests, want 1", got)
		}
	})
}

func TestARecreatedWebhookInheritsNothingOnANodeThatMissedTheDeletion(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.spread(2)
		add := func(after string) string {
			w, err := c.CreateOnce(ctx, "key", protocol.WebhookSpec{URL: "https://a.example", Topics: []string{"**"}, After: after})
			if err != nil {
				t.Fatal(err)
			}
			return w.ID
		}
		id := add("latest")
		c.retryNow(id)
		c.publish(c.topicIn(0), "before")
		time.Sleep(time.Second)
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			time.Sleep(10 * time.Millisecond) // so that time passes even without a backoff
			return always(401)(r)
		})

		c.nodes[0].old.Store(c.catalog.Current())
		if err := c.Delete(ctx, id); err != nil {
			t.Fatal(err)
		}
		add("earliest")
		c.nodes[0].old.Store(nil)
		time.Sleep(500 * time.Millisecond)
		c.publish(c.topicIn(0), "after")
		time.Sleep(500 * time.Millisecond)
		wantStrings(t, "requests within the first backoff", c.network.bodies("a.example"), []string{"before", "before", "after"})
	})
}
