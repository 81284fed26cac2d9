package dispatch

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// abortOnly makes dead letters of the given bodies at once, and accepts others.
func abortOnly(bodies ...string) answerer {
	return func(r request) (int, http.Header, error) {
		if slices.Contains(bodies, r.body) {
			return 400, http.Header{"Webhook-Delivery": {"abort-message"}}, nil
		}
		return 200, nil, nil
	}
}

// withDeadLetters returns a webhook that has the bodies as dead letters, in order. A body's first letter is its topic.
func (c *cluster) withDeadLetters(spec protocol.WebhookSpec, bodies ...string) string {
	c.network.serve("a.example", abortOnly(bodies...))
	id := c.create(spec).ID
	for _, body := range bodies {
		c.publish(body[:1], body)
		time.Sleep(time.Second)
	}
	c.network.serve("a.example", always(200))
	return id
}

// redeliverFor redelivers, waits, and returns the bodies that were sent meanwhile.
func (c *cluster) redeliverFor(wait time.Duration, id, after string) []string {
	c.t.Helper()
	before := len(c.network.requests("a.example"))
	if _, err := c.Redeliver(c.t.Context(), id, after); err != nil {
		c.t.Fatalf("redeliver after %q: %v", after, err)
	}
	time.Sleep(wait)
	return c.network.bodies("a.example")[before:]
}

func (c *cluster) wantRedelivered(id, after string, want ...string) {
	c.t.Helper()
	if got := slices.Sorted(slices.Values(c.redeliverFor(time.Millisecond, id, after))); !slices.Equal(got, want) {
		c.t.Errorf("redelivery after %q: got %q, want %q", after, got, want)
	}
}

func (c *cluster) deadLetters(id string) []broker.Item {
	c.t.Helper()
	b, err := c.Dispatcher.DeadLetters(c.t.Context(), id, "", 1000, func(string) bool { return true })
	if err != nil {
		c.t.Fatal(err)
	}
	return b.Items
}

func TestARedeliveryRepeatsTheRequestOfAnExpiredEvent(t *testing.T) {
	for _, format := range []string{formatStandard, formatEnvelope, formatCloudEvents} {
		testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
			c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "12s"})
			c.network.serve("a.example", down)
			id := c.create(protocol.WebhookSpec{Topics: []string{"a"}, Types: []string{"paid"}, Format: format}).ID
			event := protocol.Event{Topic: "a", ID: "7.1", Type: "paid", Sender: "ann", Data: []byte("x"), Headers: []protocol.Header{{Name: "region", Value: "eu"}}}
			if _, err := c.broker.Publish(t.Context(), &protocol.Publish{Event: event}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(15 * time.Second)
			c.network.serve("a.example", always(200))
			if _, err := c.Resend(t.Context(), id, protocol.WebhookResend{Topic: "a", Offset: 1}); err == nil || !strings.Contains(err.Error(), "webhooks redeliver "+id) {
				t.Errorf("resend: got %v, want an error that names redelivery", err)
			}
			first := c.network.requests("a.example")[0]
			c.wantRedelivered(id, "", first.body)
			again := c.network.requests("a.example")
			for _, name := range []string{"Webhook-Id", "Content-Type", "Pushd-Topic", "Pushd-Offset", "Pushd-Epoch", "Pushd-Event-Id", "Pushd-Event-Type", "Pushd-Sender", "Pushd-Attempt"} {
				if got, want := again[len(again)-1].header.Get(name), first.header.Get(name); got != want {
					t.Errorf("%s, %s: got %q, want %q", format, name, got, want)
				}
			}
		})
	}
}

func TestARedeliveryWithoutAStartSendsWhatHasNotSucceeded(t *testing.T) {
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		id := c.withDeadLetters(protocol.WebhookSpec{}, "a1", "a2", "b1", "b2")
		c.wantRedelivered(id, "latest")
		c.wantRedelivered(id, c.deadLetters(id)[1].Cursor, "b1", "b2")
		c.moveLeader()
		c.wantRedelivered(id, "", "a1", "a2")
		c.wantRedelivered(id, "")
		c.crashLeader()
		c.wantRedelivered(id, "")
		c.wantRedelivered(id, "-1", "b2")
		c.wantRedelivered(id, "earliest", "a1", "a2", "b1", "b2")
		time.Sleep(time.Second)
		c.wantLag(id, 0)
		if _, err := c.Patch(t.Context(), id, protocol.WebhookPatch{Topics: &[]string{"b"}}); err != nil {
			t.Fatal(err)
		}
		c.wantRedelivered(id, "earliest", "b1", "b2")
	})
}

func TestADeadLetterThatFailsAgainIsListedOnceAndCanBeRedelivered(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		id := c.withDeadLetters(protocol.WebhookSpec{MaxAttempts: 3}, "bad", "good")
		c.network.serve("a.example", rejectBad(500))
		wantStrings(t, "first", slices.Sorted(slices.Values(c.redeliverFor(15*time.Second, id, ""))), []string{"bad", "bad", "bad", "good"})
		wantStrings(t, "second", c.redeliverFor(15*time.Second, id, ""), []string{"bad", "bad", "bad"})
		if got := c.deadLetters(id); len(got) != 2 {
			t.Errorf("got %d dead letters listed, want 2", len(got))
		}
		c.network.serve("a.example", abortOnly("bad"))
		c.wantRedelivered(id, "earliest", "bad", "good")
		c.network.serve("a.example", always(200))
		c.wantRedelivered(id, "", "bad")
		c.wantRedelivered(id, "")
		ids := map[string]bool{}
		for _, r := range c.network.requests("a.example") {
			ids[r.id] = true
		}
		if len(ids) != 2 {
			t.Errorf("got the webhook-ids %v, want 2", ids)
		}
	})
}

func TestAnOrderedRedeliveryKeepsEachTopicsOrderThroughACrash(t *testing.T) {
	testCluster(t, 3, trusting, func(t *testing.T, c *cluster) {
		id := c.withDeadLetters(protocol.WebhookSpec{Ordering: orderingOrdered}, "bad", "b2", "a1", "b3", "a2")
		c.network.serve("a.example", rejectBad(500))
		wantStrings(t, "while the first fails", slices.Sorted(slices.Values(c.redeliverFor(time.Second, id, ""))), []string{"a1", "a2", "bad"})
		c.wantLag(id, 3)
		before := len(c.network.requests("a.example"))
		c.crashLeader()
		c.network.serve("a.example", always(200))
		time.Sleep(5 * time.Second)
		wantStrings(t, "after the crash", c.network.bodies("a.example")[before:], []string{"bad", "b2", "b3"})
	})
}

func TestALongRedeliverySurvivesACrashRightAfterItsRequest(t *testing.T) {
	testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
		c.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
		id := c.create(protocol.WebhookSpec{}).ID
		c.pause(id)
		c.publishMany("a", 500)
		time.Sleep(5 * time.Second)
		c.redeliverFor(0, id, "")
		c.crashLeader()
		if _, err := c.Resume(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		wantStrings(t, "sent", slices.Sorted(slices.Values(c.network.bodies("a.example"))), slices.Sorted(slices.Values(numbers(0, 499))))
	})
}

func TestTheRemovalOfDeadLettersIsReported(t *testing.T) {
	for _, policy := range []protocol.Policy{{Pattern: deadTopic + "*", MaxEvents: 2}, {Pattern: deadTopic + "*", MaxAge: "2100ms"}} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			c.setPolicy(policy)
			id := c.withDeadLetters(protocol.WebhookSpec{}, "a1", "a2", "a3")
			if got := c.deadLetters(id); len(got) != 3 || got[0].Gap == nil || got[0].Gap.To != 1 {
				t.Errorf("%+v: got %+v, want a gap of one dead letter, and two others", policy, got)
			}
			reports := func(r *broker.Record) bool {
				return r.Type == "pushd.webhook.gap" && strings.Contains(string(r.Data), deadTopic+id)
			}
			if !slices.ContainsFunc(c.read(stateTopic), reports) {
				t.Errorf("%+v: got no gap in %s", policy, stateTopic)
			}
			c.wantRedelivered(id, "", "a2", "a3")
		})
	}
}

func TestARedeliveryIsRefusedWithAReason(t *testing.T) {
	testCluster(t, 1, Options{NoVerify: true}, func(t *testing.T, c *cluster) {
		r, id := c.Dispatcher, c.create(protocol.WebhookSpec{Owner: "ann"}).ID
		if _, err := r.Redeliver(t.Context(), id, "yesterday"); protocol.CodeOf(err) != protocol.BadCursor {
			t.Errorf("got %v, want bad_cursor", err)
		}
		if _, err := r.Redeliver(r.Guard(t.Context(), "bob", nil), id, ""); protocol.CodeOf(err) != protocol.NoSuchWebhook {
			t.Errorf("another owner: got %v, want %v", err, protocol.NoSuchWebhook)
		}
	})
}

func TestAConsumerGetsExpiredEventsBackAndLearnsOfRemovedDeadLetters(t *testing.T) {
	testWorkers(t, 3, protocol.ConsumerSpec{Topics: []string{"a"}}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "4s"})
		w.setPolicy(protocol.Policy{Pattern: protocol.ConsumerDeadPrefix + "*", MaxEvents: 2})
		w.publishMany("a", 3)
		time.Sleep(6 * time.Second)
		listed, err := w.edge.DeadLetters(t.Context(), "jobs", "", 10, func(string) bool { return true })
		if got := listed.Items; err != nil || len(got) != 3 || got[0].Gap == nil {
			t.Fatalf("got %+v, %v, want a gap and two dead letters", got, err)
		}
		reports := func(r *broker.Record) bool {
			return r.Type == "pushd.consumer.gap" && strings.Contains(string(r.Data), protocol.ConsumerDeadPrefix+"jobs")
		}
		if !slices.ContainsFunc(w.read(consumerStateTopic), reports) {
			t.Errorf("got no gap in %s", consumerStateTopic)
		}
		if _, err := w.edge.Redeliver(t.Context(), "jobs", ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		got := w.pull(10)
		if len(got.Events) != 2 || nameOf(got.Events[0]) != "a/2#1" || !slices.ContainsFunc(got.Gaps, func(g protocol.Gap) bool { return g == *listed.Items[0].Gap }) {
			t.Errorf("got %+v, want a/2, a/3 and the gap", got)
		}
	})
}
