package dispatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestBusyEndpointsLeaveRoomForAnotherOfTheirHost(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", slowly(100*time.Millisecond))
		for i := range minPerHost / defaultConcurrency {
			c.create(protocol.WebhookSpec{URL: fmt.Sprint("https://a.example/busy", i), Topics: []string{"busy"}})
		}
		quiet := c.create(protocol.WebhookSpec{URL: "https://a.example/quiet", Topics: []string{"quiet"}})
		c.publishMany("busy", 5000)
		time.Sleep(5 * time.Second) // by then the busy ones have all slots of the host
		c.publish("quiet", "x")
		time.Sleep(time.Second)
		if got := c.get(quiet.ID).Stats.Delivered; got != 1 {
			t.Errorf("%d of 1 events are delivered after a second", got)
		}
	})
}

func TestPausedEndpointsTakeNoTurnAtTheirHost(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", slowly(time.Millisecond))
		for i := range minPerHost / defaultConcurrency {
			c.create(protocol.WebhookSpec{URL: fmt.Sprint("https://a.example/busy", i), Topics: []string{"busy"}})
		}
		c.publishMany("busy", 200)
		time.Sleep(time.Minute) // by then they have earned their concurrency
		c.network.serve("a.example", slowly(10*time.Second))
		c.publishMany("busy", defaultConcurrency)
		time.Sleep(time.Second)
		var last protocol.Webhook
		for i := range 4 * minPerHost {
			topic := fmt.Sprint("t", i)
			last = c.create(protocol.WebhookSpec{URL: "https://a.example/" + topic, Topics: []string{topic}})
			c.publish(topic, "x")
			if i == 4*minPerHost-1 {
				break
			}
			if _, err := c.Pause(ctx, last.ID); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if got := c.get(last.ID).Stats.Delivered; got != 1 {
			t.Errorf("%d of 1 events are delivered a minute after the host had room", got)
		}
	})
}
