package dispatch

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// addFailing registers webhooks whose endpoint rejects everything, and gives them a backlog.
func (c *cluster) addFailing(webhooks, events int) (ids []string) {
	c.network.serve("failing.example", always(http.StatusInternalServerError))
	for i := range webhooks {
		ids = append(ids, c.create(protocol.WebhookSpec{URL: fmt.Sprint("https://failing.example/", i), Topics: []string{"jobs.*"}}).ID)
	}
	for topic := range 10 {
		c.publishMany(fmt.Sprint("jobs.", topic), events/10)
	}
	time.Sleep(10 * time.Second)
	return ids
}

func (c *cluster) warnsOfMemory() bool {
	return slices.ContainsFunc(c.engine.BacklogWarnings(), func(text string) bool { return strings.Contains(text, "add memory") })
}

func (c *cluster) awaitRequests(host string, count int, limit time.Duration) (took time.Duration) {
	c.t.Helper()
	began := time.Now()
	for len(c.network.requests(host)) < count {
		if time.Since(began) > limit {
			c.t.Fatalf("%s: got %d requests in %v, want %d", host, len(c.network.requests(host)), limit, count)
		}
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func TestAHealthyWebhookKeepsItsRateBesideAThousandFailingOnes(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		budget := c.engine.Probe().SetMemoryLimit(64 << 20)
		c.network.serve("a.example", func(request) (int, http.Header, error) {
			time.Sleep(100 * time.Millisecond)
			return http.StatusOK, nil, nil
		})
		c.create(protocol.WebhookSpec{Topics: []string{"a"}, Concurrency: 32})
		c.publishMany("a", 1000)
		alone := c.awaitRequests("a.example", 1000, time.Minute)
		c.addFailing(1000, 2000)
		c.publishMany("a", 1000)
		c.awaitRequests("a.example", 2000, alone*11/10)
		if open := c.engine.Stats().Pending; open > budget || !c.warnsOfMemory() {
			t.Errorf("got %d open events and the warnings %q, want at most %d and a warning", open, c.engine.BacklogWarnings(), budget)
		}

		c.engine.Probe().SetMemoryLimit(16 << 20) // the node has filled, and the failing ones keep more than the budget
		c.publishMany("a", 1000)
		c.awaitRequests("a.example", 3000, alone*11/10)
	})
}

func TestReadersWithBadEventsContinueBesideFailingWebhooks(t *testing.T) {
	o := trusting
	o.Self = "self"
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		w := &workers{cluster: c, edge: c.Dispatcher.Consumers()}
		w.put("jobs", protocol.ConsumerSpec{Topics: []string{"work"}})
		w.engine.Probe().SetMemoryLimit(8 << 20)
		w.addFailing(40, 2000)
		if !w.warnsOfMemory() {
			t.Fatal("the failing webhooks are not held back")
		}
		w.network.serve("a.example", func(q request) (int, http.Header, error) {
			if q.topic == "mixed" && strings.HasSuffix(q.body, "0") || q.topic == "bad" {
				return http.StatusInternalServerError, nil, nil
			}
			return http.StatusOK, nil, nil
		})
		id := w.create(protocol.WebhookSpec{Topics: []string{"bad", "mixed"}}).ID
		w.publishMany("bad", 20)
		w.publishMany("mixed", 1000)
		w.publishMany("work", 500)
		if got := w.leaseAll(func(receipts []string) { w.wantSettled("", pulls.OpNack, time.Hour, receipts...) }); got != 500 {
			t.Errorf("got %d jobs, want all 500", got)
		}
		time.Sleep(time.Minute)
		w.wantLag(id, 120)
	})
}

func TestStatesAboveTheBudgetLoadAndLoseNothing(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		const webhooks, events = 3, 2500
		ids := c.addFailing(webhooks, events)
		if c.warnsOfMemory() {
			t.Error("got a warning without a memory limit")
		}
		c.moveLeader()
		budget := c.engine.Probe().SetMemoryLimit(1 << 20)
		time.Sleep(time.Second)
		if open := c.engine.Stats().Pending; open <= budget {
			t.Fatalf("got %d open events, want more than the budget of %d", open, budget)
		}
		c.network.serve("failing.example", always(http.StatusOK))
		time.Sleep(5 * time.Minute)
		for _, id := range ids {
			c.wantLag(id, 0)
		}
		if stats := c.engine.Stats(); stats.Delivered != webhooks*events || c.warnsOfMemory() {
			t.Errorf("got %+v and the warnings %q, want %d deliveries and no warning", stats, c.engine.BacklogWarnings(), webhooks*events)
		}
	})
}

// exceedShareWithBadEvents gives a webhook that has worked 24 bad events, while failing ones make the budget scarce.
func (c *cluster) exceedShareWithBadEvents() (id string) {
	c.engine.Probe().SetMemoryLimit(8 << 20)
	c.network.serve("a.example", func(q request) (int, http.Header, error) {
		if q.body == "bad" {
			return http.StatusInternalServerError, nil, nil
		}
		return http.StatusOK, nil, nil
	})
	id = c.create(protocol.WebhookSpec{Topics: []string{"a.*"}}).ID
	c.publish("a.first", "good")
	c.addFailing(120, 2000)
	time.Sleep(2 * time.Minute)
	for i := range 24 {
		c.publish(fmt.Sprint("a.", i), "bad")
	}
	return id
}

func TestAQuietWebhookPassesMoreBadEventsThanItsShare(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		id := c.exceedShareWithBadEvents()
		c.publishMany("a.last", 100)
		time.Sleep(time.Minute)
		c.wantLag(id, 24)
	})
}

// rejectBad serves an endpoint that rejects some events with 400.
func (c *cluster) rejectBad() (id string) {
	c.network.serve("a.example", func(q request) (int, http.Header, error) {
		if q.body == "bad" {
			return http.StatusBadRequest, nil, nil
		}
		return http.StatusOK, nil, nil
	})
	return c.create(protocol.WebhookSpec{Topics: []string{"a.*"}}).ID
}

func (c *cluster) publishToNewTopics(prefix, data string, topics int) {
	for i := range topics {
		c.publish(fmt.Sprint(prefix, i), data)
	}
}

func TestAWebhookPassesItsRejectedEventsBesideFailingOnes(t *testing.T) {
	const bad = 200
	for name, test := range map[string]struct {
		others          int
		isNew, failover bool
	}{
		"500":                {others: http.StatusInternalServerError},
		"a new webhook":      {others: http.StatusInternalServerError, isNew: true},
		"a new leader":       {others: http.StatusInternalServerError, failover: true},
		"401 for everything": {others: http.StatusUnauthorized},
	} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			budget := c.engine.Probe().SetMemoryLimit(4 << 20)
			id := c.rejectBad()
			if !test.isNew {
				c.publish("a.first", "good")
			}
			c.network.serve("failing.example", always(test.others))
			for i := range 30 {
				c.create(protocol.WebhookSpec{URL: fmt.Sprint("https://failing.example/", i), Topics: []string{"jobs.*"}})
			}
			c.publishToNewTopics("jobs.", "job", 150)
			time.Sleep(10 * time.Second)
			c.publishToNewTopics("a.bad", "bad", bad)
			time.Sleep(5 * time.Minute) // between two retries
			if test.failover {
				c.restartWithin(4 << 20)
			}
			c.publishToNewTopics("a.good", "good", 10)
			time.Sleep(5 * time.Second)
			if lag, open := c.get(id).Lag.Events, c.engine.Stats().Pending; lag != bad || open > budget || !c.warnsOfMemory() {
				t.Errorf("%s: got a lag of %d and %d open events; want %d, at most %d, and a warning", name, lag, open, bad, budget)
			}
		})
	}
}

// restartWithin starts the next leader with a memory limit, and returns its budget.
func (c *cluster) restartWithin(memoryLimit int64) (budget int) {
	c.restartLeader(trusting)
	return c.engine.Probe().SetMemoryLimit(memoryLimit)
}

func TestAWebhookWithMoreBadEventsThanItsShareContinuesAfterARestart(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		id := c.exceedShareWithBadEvents()
		c.publishMany("a.before", 10)
		time.Sleep(10 * time.Second)
		c.wantLag(id, 24)
		c.restartWithin(8 << 20)
		time.Sleep(time.Second)
		c.publishMany("a.after", 100)
		time.Sleep(time.Minute)
		c.wantLag(id, 24)
	})
}

func TestARestartGivesAThousandFailingWebhooksNoMoreRoom(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.engine.Probe().SetMemoryLimit(64 << 20)
		c.addFailing(1000, 2000)
		before := c.engine.Stats().Pending
		budget := c.restartWithin(64 << 20)
		time.Sleep(time.Minute)
		if open := c.engine.Stats().Pending; open > min(before*11/10, budget) {
			t.Errorf("got %d open events, want about the %d from before, within the budget of %d", open, before, budget)
		}
	})
}
