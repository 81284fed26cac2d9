package dispatch

import (
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestTheTotalBacklogFollowsAnOutageThroughAFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("plays a long outage")
	}
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		want := func(when string, events uint64, age time.Duration) {
			t.Helper()
			time.Sleep(10 * time.Minute)
			got := c.Dispatcher.Backlog()
			if got.Events != events || (time.Duration(got.OldestMS)*time.Millisecond).Round(time.Minute) != age {
				t.Errorf("%s: got %+v, want %d events and an age of %v", when, got, events, age)
			}
		}
		c.network.serve("a.example", down)
		c.create(protocol.WebhookSpec{})
		c.create(protocol.WebhookSpec{})
		c.publishMany(c.topicIn(0), 150)
		c.publishMany(c.topicIn(1), 50)
		want("during the outage", 400, 10*time.Minute)
		c.crashLeader()
		want("after a failover", 400, 20*time.Minute)
		c.network.serve("a.example", func(request) (int, http.Header, error) { return http.StatusOK, nil, nil })
		time.Sleep(time.Hour)
		want("after the outage", 0, 0)
	})
}
