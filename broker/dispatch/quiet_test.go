package dispatch

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// restartLeader is crashLeader for a cluster with its own options.
func (c *cluster) restartLeader(o Options) {
	c.nodes[len(c.nodes)-1].leads.Store(false)
	c.Close()
	c.start(o)
}

// passDays shifts the clock a day at a time, so that waiting events are retried on each.
func passDays(later *atomic.Int64, days int) {
	for range days {
		later.Add(int64(24 * time.Hour))
		time.Sleep(time.Second)
	}
}

func TestOneFailureAfterAQuietWeekDoesNotDisable(t *testing.T) {
	for _, restart := range []bool{false, true} {
		o, later := shiftedClock(trusting)
		testCluster(t, 1, o, func(t *testing.T, c *cluster) {
			w := c.create(protocol.WebhookSpec{})
			c.answerFor(always(422), time.Minute)
			later.Add(int64(7 * 24 * time.Hour))
			if restart {
				c.restartLeader(o)
			}
			c.answerFor(always(503), time.Second)
			c.answerFor(always(200), time.Minute)
			if got := c.get(w.ID); got.State != protocol.WebhookActive || got.Lag.Events != 0 || len(c.deadLetters(w.ID)) != 1 {
				t.Errorf("restart %v: got %+v, want an active webhook that has delivered the new events", restart, got)
			}
			if !restart {
				wantStrings(t, "told", c.toldStates(), []string{stateDead})
			}
		})
	}
}

func TestAnEndpointThatRejectsEverythingIsDisabledDespiteDailyRestarts(t *testing.T) {
	o, later := shiftedClock(trusting)
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		w, hours := c.create(protocol.WebhookSpec{}), 0
		for ; hours < 200 && c.get(w.ID).State == protocol.WebhookActive; hours++ {
			if hours%24 == 0 {
				c.restartLeader(o)
			}
			c.answerFor(abortOnly("x"), time.Second)
			later.Add(int64(time.Hour))
		}
		if hours <= 120 || hours > 122 {
			t.Errorf("got %d hourly failures before the webhook was disabled, want those of five days", hours)
		}
	})
}

func TestARestartDoesNotReviveTheFailureOfAnIdlePartition(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		c.network.serve("a.example", abortOnly("bad"))
		for partition, body := range []string{"bad", "good"} {
			c.publish(c.topicIn(uint16(partition)), body)
			time.Sleep(time.Second)
		}
		c.crashLeader()
		time.Sleep(time.Second)
		if got := c.get(w.ID).StateReason; got != "" {
			t.Errorf("got %q, want no failure", got)
		}
	})
}
