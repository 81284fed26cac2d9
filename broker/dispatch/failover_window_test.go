package dispatch

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// The worst case for a crash is a backlog of which no progress could be replicated.
func TestACrashRepeatsAtMost64DeliveriesAtAnyConcurrency(t *testing.T) {
	const events, promised = 200, 64
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		for _, concurrency := range []int{1, defaultConcurrency, 64} {
			testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
				c.network.serve("a.example", slowly(3*time.Millisecond))
				c.create(protocol.WebhookSpec{Ordering: ordering, Concurrency: concurrency})
				time.Sleep(time.Second)
				c.logs[0].refuse.Store(math.MaxInt32)
				for i := range events {
					c.publish(fmt.Sprint("t", i%100), fmt.Sprint(i))
				}
				time.Sleep(2 * time.Second)
				c.crashLeader()
				c.logs[0].refuse.Store(0)
				time.Sleep(5 * time.Second)
				if times, again := c.counted("a.example"); len(times) != events || again == 0 || again > promised {
					t.Errorf("%s, concurrency %d: got %d events and %d repeats, want %d and 1 to %d", ordering, concurrency, len(times), again, events, promised)
				}
			})
		}
	}
}
