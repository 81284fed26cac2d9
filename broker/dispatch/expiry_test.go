package dispatch

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// dead returns the payloads of a webhook's dead letters.
func (c *cluster) dead(id string) (list []string) {
	for _, r := range c.read(deadTopic + id) {
		list = append(list, string(r.Data))
	}
	return list
}

func (c *cluster) pause(id string) {
	c.t.Helper()
	if _, err := c.Pause(ctx, id); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) resume(id string) {
	c.t.Helper()
	if _, err := c.Resume(ctx, id); err != nil {
		c.t.Fatal(err)
	}
}

func retryAfter(status int, value string) answerer {
	return func(request) (int, http.Header, error) { return status, http.Header{"Retry-After": {value}}, nil }
}

// inBothOrderings runs a test with a parallel and an ordered webhook for all topics.
func inBothOrderings(t *testing.T, name string, o Options, run func(t *testing.T, c *cluster, id string)) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		t.Run(name+"/"+ordering, func(t *testing.T) {
			testCluster(t, 1, o, func(t *testing.T, c *cluster) { run(t, c, c.create(protocol.WebhookSpec{Ordering: ordering}).ID) })
		})
	}
}

// untilDead is when the dead letters of events with a max_age of 4 s are due, counted from their publish. Held events outlast
// their age until their dead letters are stored.
const untilDead = 4 * time.Second

func TestUndeliveredEventsAreDeadLetteredBeforeTheyExpire(t *testing.T) {
	for name, answer := range map[string]answerer{
		"failing": always(500), "down": down, "hanging": hang, "throttled": retryAfter(429, "3600"),
		"disabled": always(410), "paused": always(200), "verifying": always(204),
	} {
		inBothOrderings(t, name, Options{NoVerify: name != "verifying"}, func(t *testing.T, c *cluster, id string) {
			c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
			c.network.serve("a.example", answer)
			if name == "paused" {
				c.pause(id)
			}
			c.publishMany("a", 600)
			time.Sleep(untilDead - 100*time.Millisecond)
			wantStrings(t, "dead letters before the margin", c.dead(id), nil)
			time.Sleep(500 * time.Millisecond)
			wantStrings(t, "dead letters before expiry", c.dead(id), numbers(0, 599))
			time.Sleep(20 * time.Second)
			c.wantLag(id, 0)
			if s := c.Stats(); s.Dead != 600 || s.Gaps != 0 || s.Pending != 0 {
				t.Errorf("got %+v, want 600 dead letters, no gap and nothing pending", s)
			}
		})
	}
}

func TestAReplayIsDeadLetteredAMinuteBeforeItsEventsExpire(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "24h"})
		c.network.serve("a.example", down)
		c.publishMany("a", 50)
		w := c.create(protocol.WebhookSpec{})
		c.replay(w.ID, "earliest") // it holds nothing
		time.Sleep(time.Second)
		c.aged.Store(int64(24*time.Hour - 65*time.Second))
		time.Sleep(2 * time.Second)
		wantStrings(t, "62 s before expiry", c.dead(w.ID), nil)
		time.Sleep(4 * time.Second)
		wantStrings(t, "58 s before expiry", c.dead(w.ID), numbers(0, 49))
	})
}

func TestAShortLivedTopicIsDeadLetteredBehindALongLivedBacklog(t *testing.T) {
	inBothOrderings(t, "", trusting, func(t *testing.T, c *cluster, id string) {
		c.setPolicy(protocol.Policy{Pattern: "*.short", MaxAge: "4s"})
		c.pause(id)
		for i := range 40 {
			c.publish(fmt.Sprint("long", i), "long")
		}
		c.publishMany("a.short", 50)
		time.Sleep(untilDead + 500*time.Millisecond)
		wantStrings(t, "dead letters", c.dead(id), numbers(0, 49))
		time.Sleep(2 * time.Second)
		c.resume(id)
		time.Sleep(5 * time.Second)
		wantStrings(t, "delivered", c.network.bodies("a.example"), slices.Repeat([]string{"long"}, 40))
	})
}

func TestEveryEventIsDeliveredOrDeadLetteredUnderAnyPolicy(t *testing.T) {
	for name, p := range map[string]protocol.Policy{"age": {MaxAge: "4s"}, "tiny age": {MaxAge: "50ms"}, "events": {MaxEvents: 3}, "bytes": {MaxBytes: 500}} {
		inBothOrderings(t, name, trusting, func(t *testing.T, c *cluster, id string) {
			p.Pattern = "**"
			c.setPolicy(p)
			if _, err := c.Patch(ctx, id, protocol.WebhookPatch{Rate: new(5.0)}); err != nil {
				t.Fatal(err)
			}
			for i := range 300 {
				c.publish(fmt.Sprint("t", i%3), fmt.Sprint(i))
				time.Sleep(23 * time.Millisecond)
				if i == 200 {
					c.moveLeader()
					c.nodes[0].d.engine.Sync() // the nodes share one replica, and so one list of removals
				}
			}
			time.Sleep(30 * time.Second)
			got, dead := c.received(), c.dead(id)
			for _, body := range numbers(0, 299) {
				if got[body] == 0 && !slices.Contains(dead, body) {
					t.Errorf("event %s was neither delivered nor dead-lettered", body)
				}
			}
			if len(got) < 10 || len(dead) < 100 {
				t.Errorf("got %d delivered and %d dead-lettered, want some of each", len(got), len(dead))
			}
		})
	}
}

func TestTheNextLeaderDeadLettersWhatExpiredWithoutALeader(t *testing.T) {
	inBothOrderings(t, "", trusting, func(t *testing.T, c *cluster, id string) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
		c.publish("a", "delivered")
		time.Sleep(time.Second)
		c.network.serve("a.example", down)
		c.publishMany("a", 50)
		time.Sleep(time.Second)
		c.Close()
		time.Sleep(5 * time.Second)
		c.crashLeader()
		time.Sleep(time.Second)
		got, want := c.dead(id), numbers(0, 49)
		slices.Sort(got)
		slices.Sort(want)
		wantStrings(t, "dead letters", got, want)
	})
}

func TestOnlyEventsThatAWebhookOwesAreDeadLettered(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "**", MaxAge: "4s"})
		healthy := c.create(protocol.WebhookSpec{})
		c.publish("a", "before the registration")
		owing := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		otherType := c.create(protocol.WebhookSpec{Types: []string{"paid"}})
		ofDead := c.create(protocol.WebhookSpec{Topics: []string{deadTopic + "*"}})
		c.setPolicy(protocol.Policy{Pattern: deadTopic + owing.ID, MaxAge: "4s"})
		for _, w := range []protocol.Webhook{owing, otherType, ofDead} {
			c.pause(w.ID)
		}
		c.publish("a", "owed")
		c.publish("b", "another topic")
		time.Sleep(5 * time.Second)
		wantStrings(t, "dead letters", c.dead(owing.ID), []string{"owed"})
		time.Sleep(5 * time.Second)
		for _, w := range []protocol.Webhook{healthy, otherType, ofDead} {
			wantStrings(t, fmt.Sprint("dead letters of ", w.Topics, w.Types), c.dead(w.ID), nil)
		}
	})
}

func TestAStalePolicyDeadLettersNothing(t *testing.T) {
	var cutOff atomic.Bool
	o := Options{NoVerify: true, CatchUp: func(context.Context) error { return map[bool]error{true: errDown}[cutOff.Load()] }}
	testCluster(t, 1, o, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
		w := c.create(protocol.WebhookSpec{})
		c.pause(w.ID)
		time.Sleep(time.Second)
		cutOff.Store(true)
		c.nodes[0].old.Store(c.catalog.Current())
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "1h"})
		c.publishMany("a", 3)
		time.Sleep(10 * time.Second)
		wantStrings(t, "dead letters", c.dead(w.ID), nil)
		c.wantLag(w.ID, 3)
	})
}

func TestALeaderSendsNothingUntilItsCatalogIsConfirmed(t *testing.T) {
	testCluster(t, 1, Options{CatchUp: func(context.Context) error { return errDown }}, func(t *testing.T, c *cluster) {
		c.create(protocol.WebhookSpec{})
		err := c.changeWebhook(ctx, c.create(protocol.WebhookSpec{}).ID, func(w *catalog.Webhook) error {
			w.Verified = true
			return nil
		})
		c.publish("a", "x")
		time.Sleep(10 * time.Second)
		if got := c.network.requests("a.example"); err != nil || len(got) != 0 {
			t.Errorf("got %d requests, %v, want neither handshakes nor events", len(got), err)
		}
	})
}

func TestWithoutACatalogQuorumALeaderContinuesOnceItsPeersAgree(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		empty, peer := c.catalog.Current(), c.nodes[0]
		c.create(protocol.WebhookSpec{})
		peer.leads.Store(false)
		time.Sleep(time.Second)
		peer.old.Store(empty)
		c.start(Options{CatchUp: func(context.Context) error { return errDown }})
		c.publish("a", "x")
		time.Sleep(2 * quorumWait)
		wantStrings(t, "while the registrations differ", c.network.bodies("a.example"), nil)
		peer.old.Store(nil)
		time.Sleep(time.Second)
		wantStrings(t, "once they agree", c.network.bodies("a.example"), []string{"x"})
	})
}

func TestRemovedEventsDoNotHoldBackAPausedWebhook(t *testing.T) {
	inBothOrderings(t, "", trusting, func(t *testing.T, c *cluster, id string) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s", MaxEvents: 20})
		c.pause(id)
		for range 3 {
			c.publishMany("a", 20)
			time.Sleep(time.Second)
		}
		time.Sleep(5 * time.Second)
		c.wantLag(id, 0)
		if s := c.Stats(); s.Dead != 60 || s.Gaps == 0 || s.Pending != 0 {
			t.Errorf("got %+v, want 60 dead letters, a gap and nothing pending", s)
		}
	})
}
