package dispatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestPeriodicWorkVisitsOnlyReadersWithUnfinishedEvents(t *testing.T) {
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		wantVisited := func(when string, want int) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got := c.engine.Probe().Glance(nil).Active; got != want {
				t.Errorf("%s: got %d readers to visit, want %d", when, got, want)
			}
		}
		for i := range 50 {
			c.create(protocol.WebhookSpec{Topics: []string{fmt.Sprint("t", i)}})
		}
		c.publishToEach("t", 50, "x")
		wantVisited("after all deliveries", 0)
		c.network.serve("a.example", down)
		c.publish("t7", "x")
		wantVisited("with one retry", 1)
		c.crashLeader()
		wantVisited("after a failover", 1)
	})
}
