package dispatch

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// rejectBad answers after 20 ms, with a status for the body "bad" and 200 for others.
func rejectBad(status int) answerer {
	return func(r request) (int, http.Header, error) {
		time.Sleep(20 * time.Millisecond)
		if r.body == "bad" {
			return status, nil, nil
		}
		return 200, nil, nil
	}
}

// wantGood checks how many requests had the body "good".
func (c *cluster) wantGood(what string, want int) {
	c.t.Helper()
	if got := strings.Count(strings.Join(c.network.bodies("a.example"), " "), "good"); got != want {
		c.t.Errorf("%s: got %d good events within 5 s, want %d", what, got, want)
	}
}

func TestGoodEventsFlowBehindRejectedOnes(t *testing.T) {
	for _, tc := range []struct {
		ordering                string
		status, partitions, bad int
	}{
		{orderingOrdered, 500, 3, 10},
		{orderingParallel, 500, 3, 10},
		{orderingOrdered, 500, 8, 400},
		{orderingParallel, 404, 3, 400},
		{orderingParallel, 400, 3, 400},
		{orderingOrdered, 422, 3, 400},
		{orderingParallel, 500, 1, 1900},
	} {
		if testing.Short() && tc.bad > 10 {
			continue
		}
		testCluster(t, tc.partitions, trusting, func(t *testing.T, c *cluster) {
			c.network.serve("a.example", rejectBad(tc.status))
			c.create(protocol.WebhookSpec{Ordering: tc.ordering})
			for i := range tc.bad {
				c.publish(fmt.Sprint("bad.", i), "bad")
			}
			for round, pause := range []time.Duration{time.Millisecond, time.Second, 2 * time.Minute} {
				time.Sleep(pause)
				for i := range 60 {
					c.publish(fmt.Sprint("good.", i%30), "good")
				}
				time.Sleep(5 * time.Second)
				c.wantGood(fmt.Sprintf("%+v, round %d", tc, round), 60*(round+1))
			}
		})
	}
}

func TestAGoodEventIsFoundBetweenRejectedOnes(t *testing.T) {
	for status, topics := range map[int]int{400: 300, 403: 300, 500: 2} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.network.serve("a.example", rejectBad(status))
			c.create(protocol.WebhookSpec{})
			for i := range 600 {
				if c.publish(fmt.Sprint("bad.", i%topics), "bad"); i == 300 {
					c.publish("other", "good")
				}
			}
			time.Sleep(5 * time.Second)
			c.wantGood(fmt.Sprint("status ", status), 1)
		})
	}
}

func TestAFewGoodEventsAmongManyRejectedOnesAllFlow(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", rejectBad(500))
		c.create(protocol.WebhookSpec{})
		for i := range 496 {
			c.publish("a", map[bool]string{true: "good", false: "bad"}[i%8 == 1])
		}
		time.Sleep(5 * time.Second)
		c.wantGood("one in eight", 62)
	})
}

func TestSlowRejectionsLeaveMostRequestsToGoodEvents(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", func(r request) (int, http.Header, error) {
			if r.body == "bad" {
				time.Sleep(300 * time.Millisecond)
			}
			return rejectBad(500)(r)
		})
		c.create(protocol.WebhookSpec{})
		for range 300 {
			c.publish("a", "bad")
		}
		time.Sleep(3 * time.Second)
		for range 200 {
			c.publish("a", "good")
		}
		time.Sleep(5 * time.Second)
		c.wantGood("behind slow rejections", 200)
	})
}

func TestRejectedEventsUseUpTheirAttemptsOnceAnotherWasAccepted(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.network.serve("a.example", rejectBad(500))
		w := c.create(protocol.WebhookSpec{MaxAttempts: 6})
		for range 20 {
			c.publish("a", "bad")
		}
		time.Sleep(time.Second)
		c.publish("a", "good")
		time.Sleep(6 * time.Minute)
		if got := len(c.read(deadTopic + w.ID)); got != 20 {
			t.Errorf("got %d dead letters, want 20", got)
		}
	})
}

func TestAnEndpointThatIsDownGetsOnlyProbes(t *testing.T) {
	for name, tc := range map[string]struct {
		answer answerer
		most   int
	}{"no response": {down, 10}, "503": {always(503), 10}, "429": {always(429), 10}, "500": {always(500), 40}} {
		testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
			c.create(protocol.WebhookSpec{})
			c.publishMany("a", 20)
			time.Sleep(time.Second)
			c.network.serve("a.example", tc.answer)
			for i := range 600 {
				c.publish(fmt.Sprint("t", i), "x")
				time.Sleep(100 * time.Millisecond)
			}
			if got := len(c.network.requests("a.example")) - 20; got > tc.most {
				t.Errorf("%s: got %d requests in a minute, want at most %d", name, got, tc.most)
			}
		})
	}
}
