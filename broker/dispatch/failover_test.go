package dispatch

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// slowly answers 200 after a while, unless the request is given up.
func slowly(d time.Duration) answerer {
	return func(r request) (int, http.Header, error) {
		select {
		case <-time.After(d):
			return 200, nil, nil
		case <-r.ctx.Done():
			return 0, nil, r.ctx.Err()
		}
	}
}

// publishSteadily publishes n events to five topics until all are stored.
func (c *cluster) publishSteadily(n int, every time.Duration) {
	for i := range n {
		c.publish(fmt.Sprint("t", i%5), fmt.Sprint(i))
		time.Sleep(every)
	}
}

// counted is how often each event came, and how many came more than once.
func (c *cluster) counted(host string) (times map[string]int, again int) {
	times = map[string]int{}
	ids := map[string]string{}
	for _, r := range c.network.requests(host) {
		what := r.topic + "/" + r.body
		times[what]++
		if id, known := ids[what]; known && id != r.id {
			c.t.Errorf("%s came as %s and as %s", what, id, r.id)
		}
		ids[what] = r.id
	}
	for _, n := range times {
		again += n - 1
	}
	return times, again
}

func TestACrashOfTheLeaderLosesNothingAndRepeatsNoMoreThanTheWindow(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
			c.network.serve("a.example", slowly(3*time.Millisecond))
			w := c.create(protocol.WebhookSpec{Ordering: ordering})
			go c.publishSteadily(4000, time.Millisecond)
			const crashes = 5
			for range crashes {
				time.Sleep(700 * time.Millisecond)
				c.crashLeader()
			}
			time.Sleep(time.Minute)
			times, again := c.counted("a.example")
			if len(times) != 4000 {
				t.Errorf("%s: got %d of 4000 events", ordering, len(times))
			}
			if most := crashes * 2 * (window + defaultConcurrency); again > most {
				t.Errorf("%s: %d came again, want at most %d", ordering, again, most)
			}
			c.wantLag(w.ID, 0)
		})
	}
}

func TestAPlannedMoveRepeatsNothing(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", slowly(5*time.Millisecond))
		c.create(protocol.WebhookSpec{})
		go c.publishSteadily(4000, time.Millisecond)
		for range 5 {
			time.Sleep(700 * time.Millisecond)
			c.moveLeader()
		}
		time.Sleep(time.Minute)
		if times, again := c.counted("a.example"); len(times) != 4000 || again != 0 {
			t.Errorf("got %d of 4000 events, %d of them again; want all, once", len(times), again)
		}
	})
}

func TestAttemptsAreCountedOnByTheNextLeader(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			switch r.n {
			case 1, 3:
				return 503, http.Header{"Retry-After": {"1"}}, nil // a pause is not held against the event
			case 2:
				return 500, nil, nil
			}
			return 200, nil, nil
		})
		c.create(protocol.WebhookSpec{Ordering: orderingOrdered})
		c.publish("a", "x")
		for sent := 1; sent <= 3; sent++ {
			for len(c.network.requests("a.example")) < sent {
				time.Sleep(pollPeriod)
			}
			c.moveLeader()
		}
		time.Sleep(time.Minute)
		var got []string
		for _, r := range c.network.requests("a.example") {
			got = append(got, r.header.Get("Pushd-Attempt"))
		}
		wantStrings(t, "Pushd-Attempt", got, []string{"1", "2", "3", "4"})
	})
}

func TestDeliveriesContinueWhenAllMovesAreGivenUp(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		first, second := c.Drain(context.Background(), 0), c.Drain(context.Background(), 0)
		c.publish("a", "0")
		second()
		time.Sleep(time.Second)
		if n := len(c.network.requests("a.example")); n != 0 {
			t.Errorf("%d requests while the partition is being handed over", n)
		}
		first()
		time.Sleep(time.Second)
		wantStrings(t, "sent", c.network.bodies("a.example"), []string{"0"})
	})
}

func TestAFormerLeaderSendsNothingAfterTheNextOne(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		var second atomic.Bool
		var late atomic.Int32
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			next := second.Load()
			status, h, err := slowly(200 * time.Millisecond)(r)
			if err == nil && !next && second.Load() {
				late.Add(1) // it was under way when the next leader began
			}
			return status, h, err
		})
		c.create(protocol.WebhookSpec{Ordering: orderingOrdered})
		go c.publishSteadily(500, 10*time.Millisecond)
		time.Sleep(2 * time.Second)
		c.nodes[0].leads.Store(false) // cut off; it goes on running
		time.Sleep(2 * pollPeriod)
		second.Store(true)
		c.start(trusting)
		time.Sleep(5 * time.Minute)
		if n := late.Load(); n > 0 {
			t.Errorf("%d requests of the old leader ended after the next one had begun", n)
		}
		last := map[string]int{}
		for _, r := range c.network.requests("a.example") {
			var n int
			_, _ = fmt.Sscan(r.body, &n)
			if n < last[r.topic]-5 {
				t.Errorf("%s: %d came after %d", r.topic, n, last[r.topic])
			}
			last[r.topic] = max(last[r.topic], n)
		}
		if times, _ := c.counted("a.example"); len(times) != 500 {
			t.Errorf("got %d of 500 events", len(times))
		}
	})
}

func TestProgressThatWasRefusedIsSentAgainAndTheWindowOpens(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		time.Sleep(time.Second)
		c.logs[0].refuse.Store(20)
		c.publishMany("a", 1000)
		time.Sleep(100 * time.Millisecond)
		if n := len(c.network.requests("a.example")); n != window {
			t.Errorf("%d requests while progress can't be stored, want %d", n, window)
		}
		time.Sleep(time.Minute)
		if times, again := c.counted("a.example"); len(times) != 1000 || again != 0 {
			t.Errorf("got %d of 1000 events, %d again", len(times), again)
		}
	})
}

func TestAWebhookGetsEveryEventThatIsPublishedAfterItsRegistration(t *testing.T) {
	testCluster(t, 4, trusting, func(t *testing.T, c *cluster) {
		var registered atomic.Bool
		done := make(chan map[string]bool)
		go func() {
			sent := map[string]bool{}
			for i := range 2000 {
				topic, after := fmt.Sprint("t", i%16), registered.Load()
				c.publish(topic, fmt.Sprint(i))
				if after {
					sent[topic+"/"+fmt.Sprint(i)] = true
				}
				time.Sleep(100 * time.Microsecond)
			}
			done <- sent
		}()
		time.Sleep(50 * time.Millisecond)
		w := c.create(protocol.WebhookSpec{})
		registered.Store(true)
		want := <-done
		time.Sleep(time.Minute)
		times, _ := c.counted("a.example")
		for what := range want {
			if times[what] == 0 {
				t.Errorf("%s was published after the registration and never sent", what)
			}
		}
		if err := c.Delete(context.Background(), w.ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		before := len(c.network.requests("a.example"))
		c.publish("t1", "late")
		time.Sleep(time.Minute)
		if n := len(c.network.requests("a.example")); n != before {
			t.Errorf("a deleted webhook got %d more requests", n-before)
		}
		for p := range c.logs {
			if list := replicaOf(c.broker.Partition(uint16(p))).Consumers(); len(list) != 0 {
				t.Errorf("partition %d still has consumers: %+v", p, list)
			}
		}
	})
}

func TestConsumersWithoutAWebhookAreRemoved(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		w := c.create(protocol.WebhookSpec{})
		_, err := c.broker.Consumer(context.Background(), broker.ConsumerQuery{ID: "wh_lost", Topics: []string{"**"}, Begin: true, Epoch: 1})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(orphanAge + 2*sweepPeriod)
		list := replicaOf(c.broker.Partition(0)).Consumers()
		if len(list) != 1 || list[0].ID != w.ID {
			t.Errorf("got %+v, want the webhook's alone", list)
		}
	})
}
