package dispatch

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pacing"
	"github.com/pushd/pushd/protocol"
)

const churnHosts = 6

func randomURL(random *rand.Rand) string {
	return fmt.Sprintf("https://h%d.example", random.IntN(churnHosts))
}

// churn publishes while it changes, replaces and moves webhooks at random. It returns those that remain.
func (c *cluster) churn(random *rand.Rand) (ids []string) {
	add := func() string {
		return c.create(protocol.WebhookSpec{
			URL: randomURL(random), Concurrency: 1 << random.IntN(5), Rate: float64(10 * random.IntN(3)), Owner: []string{"", "a", "b"}[random.IntN(3)],
		}).ID
	}
	for range 30 {
		ids = append(ids, add())
	}
	for range 40 {
		partition := random.IntN(len(c.logs))
		c.publishMany(c.topicIn(uint16(partition)), 1+random.IntN(3))
		time.Sleep(time.Duration(random.IntN(500)) * time.Millisecond)
		var err error
		switch i := random.IntN(len(ids)); random.IntN(4) {
		case 0:
			_, err = c.Patch(ctx, ids[i], protocol.WebhookPatch{URL: new(randomURL(random))})
		case 1:
			_, err = c.Pause(ctx, ids[i])
			time.Sleep(200 * time.Millisecond)
			c.retryNow(ids[i])
		case 2:
			err, ids[i] = c.Delete(ctx, ids[i]), add()
		case 3:
			for _, n := range c.nodes {
				n.skips.Or(1 << partition)
			}
			time.Sleep(2 * pollPeriod)
			c.nodes[random.IntN(len(c.nodes))].skips.And(^uint64(1 << partition))
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
	return ids
}

func wantFreePools(t *testing.T, d *Dispatcher) {
	t.Helper()
	g := d.engine.Probe().Glance(func(s *pacing.Slots) {
		for _, leak := range s.Probe().Leaks() {
			t.Error(leak)
		}
	})
	if g.Borrowing {
		t.Error("an idle node still borrows")
	}
}

func TestChangesOnFullNodesLeakNoSlotAndStallNoEndpoint(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			small := Options{NoVerify: true, Connections: 16}
			testCluster(t, 3, small, func(t *testing.T, c *cluster) {
				c.start(small)
				c.start(small)
				c.spread(3)
				for i := range churnHosts {
					c.network.serve(fmt.Sprintf("h%d.example", i), func(r request) (int, http.Header, error) {
						if r.n < 200 && r.n%17 == 0 {
							return down(r)
						}
						return slowly(1500 * time.Millisecond >> ((r.n/10 + i) % 8))(r)
					})
				}
				ids := c.churn(rand.New(rand.NewPCG(seed, 0)))
				time.Sleep(10 * time.Minute)
				for _, id := range ids {
					c.wantLag(id, 0)
				}
				for _, n := range c.nodes {
					wantFreePools(t, n.d)
				}
			})
		})
	}
}
