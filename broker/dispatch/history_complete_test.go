package dispatch

import (
	"encoding/json"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// crashNode stops the only node, and leaves its file as a crash does.
func (c *cluster) crashNode(t *testing.T, o Options) {
	t.Helper()
	left := historyFile(t, o)
	c.stopNode()
	err := os.WriteFile(o.HistoryFile, left, 0o600)
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) wantSearch(id string, q protocol.WebhookAttemptQuery, attempts int, incomplete bool) protocol.WebhookAttempts {
	c.t.Helper()
	q.Limit = 9
	page, err := c.Attempts(c.t.Context(), id, q)
	if err != nil || len(page.Attempts) != attempts || page.Incomplete != incomplete {
		c.t.Fatalf("%+v: got %+v, %v, want %d attempts, incomplete %v", q, page, err, attempts, incomplete)
	}
	return page
}

func TestAnEventIsFoundAfterManyLaterDeliveries(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, _ Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishSlowly("a", 1)
		early := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, false).Attempts[0]
		for range 1100 {
			c.publish("a", "x")
		}
		time.Sleep(time.Minute)
		c.wantSearch(w.ID, protocol.WebhookAttemptQuery{EventID: early.EventID}, 1, false)
	})
}

func TestAttemptsAreSelectedByPattern(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, _ Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"**"}})
		for _, topic := range []string{"rides.1", "rides.1.fare", "other"} {
			c.publishSlowly(topic, 1)
		}
		for topic, want := range map[string]int{"rides.*": 1, "rides.**": 2, "other": 1, "rides*": 0, "not a topic": 0} {
			c.wantSearch(w.ID, protocol.WebhookAttemptQuery{Topic: topic}, want, false)
		}
	})
}

func TestASearchIsCompleteIfItFindsAFirstAttemptAfterTheLoss(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, o Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		c.publishSlowly("a", 1)
		c.stopNode()
		err := os.Remove(o.HistoryFile)
		if err != nil {
			t.Fatal(err)
		}
		c.start(o)
		time.Sleep(2 * time.Second)
		c.publishSlowly("a", 1)
		newest := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, true).Attempts[0]
		c.wantSearch(w.ID, protocol.WebhookAttemptQuery{EventID: newest.EventID}, 1, false)

		// A resend and a replay have the number 1 too, but the first attempt of their event is lost.
		_, err = c.Resend(t.Context(), w.ID, protocol.WebhookResend{Topic: "a", Offset: 1})
		if err != nil {
			t.Fatal(err)
		}
		resent := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 2, true).Attempts[0]
		c.wantSearch(w.ID, protocol.WebhookAttemptQuery{EventID: resent.EventID}, 1, true)
	})
}

func TestAReplayIsNotTakenForAFirstAttempt(t *testing.T) {
	for _, ordering := range []string{"ordered", "parallel"} {
		withHistory(t, func(t *testing.T, c *cluster, o Options) {
			var spec protocol.WebhookSpec
			err := json.Unmarshal([]byte(`{"topics":["a"],"ordering":"`+ordering+`"}`), &spec)
			if err != nil {
				t.Fatal(err)
			}
			w := c.create(spec)
			c.publishSlowly("a", 1)
			c.stopNode()
			err = os.Remove(o.HistoryFile)
			if err != nil {
				t.Fatal(err)
			}
			c.start(o)
			time.Sleep(2 * time.Second)
			_, err = c.Replay(t.Context(), w.ID, "earliest")
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			replayed := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, true).Attempts[0]
			c.wantSearch(w.ID, protocol.WebhookAttemptQuery{EventID: replayed.EventID}, 1, true)
		})
	}
}

func TestACrashIsDatedByTheClustersTime(t *testing.T) {
	for _, wrong := range []time.Duration{-48 * time.Hour, 48 * time.Hour} {
		withHistory(t, func(t *testing.T, c *cluster, o Options) {
			w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
			c.publishSlowly("a", 1)
			c.crashNode(t, o)
			o, ahead := shiftedClock(o)
			ahead.Store(int64(wrong))
			o.KnownTime = func() (time.Time, error) {
				if ahead.Load() != 0 {
					return time.Time{}, errors.New("the time is not known")
				}
				return time.Now(), nil
			}
			restarted := time.Now()
			c.start(o)
			time.Sleep(6 * time.Second)
			ahead.Store(0)
			time.Sleep(2 * time.Second)
			page := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, true)
			if page.CompleteSince.Sub(restarted).Abs() > time.Millisecond {
				t.Errorf("clock wrong by %v: got complete since %v, want %v", wrong, page.CompleteSince, restarted)
			}
			c.wantSearch(c.create(protocol.WebhookSpec{}).ID, protocol.WebhookAttemptQuery{}, 0, false)
		})
	}
}

func TestTheRemovalOfAStorageNodeIsALoss(t *testing.T) {
	for role, isLoss := range map[string]bool{"": true, "edge": false} {
		withHistory(t, func(t *testing.T, c *cluster, o Options) {
			change := func(command catalog.Command) {
				err := c.nodes[0].Change(t.Context(), command)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Second)
			}
			w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
			change(catalog.PutNode{ID: "other", Name: "other", Role: role})
			c.publishSlowly("a", 1)
			c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, false)
			change(catalog.RemoveNode{ID: "other"})
			before := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, isLoss)
			c.wantSearch(c.create(protocol.WebhookSpec{}).ID, protocol.WebhookAttemptQuery{}, 0, false)
			c.stopNode()
			c.start(o)
			time.Sleep(3 * time.Second)
			if after := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, isLoss); !after.CompleteSince.Equal(before.CompleteSince) {
				t.Errorf("got complete since %v after a restart, want %v", after.CompleteSince, before.CompleteSince)
			}
		})
	}
}

func TestANewLeadersAttemptIsNotTakenForTheFirst(t *testing.T) {
	withHistory(t, func(t *testing.T, c *cluster, o Options) {
		w := c.create(protocol.WebhookSpec{Topics: []string{"a"}})
		time.Sleep(2 * time.Second)
		c.logs[0].yielding.Store(true) // the delivery's progress is not replicated
		c.publishSlowly("a", 1)
		lost := c.wantSearch(w.ID, protocol.WebhookAttemptQuery{}, 1, false).Attempts[0]
		c.stopNode()
		c.logs[0].yielding.Store(false)
		err := os.Remove(o.HistoryFile)
		if err != nil {
			t.Fatal(err)
		}
		c.start(o)
		time.Sleep(2 * time.Second)
		c.wantSearch(w.ID, protocol.WebhookAttemptQuery{EventID: lost.EventID}, 1, true)
	})
}
