package dispatch

import (
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// pauseMany leaves enough paused webhooks with a waiting event for a lull of half a second.
func (h holding) pauseMany() {
	for range 500 {
		h.pause(h.create(protocol.WebhookSpec{Topics: []string{"waiting"}}).ID)
	}
	h.publish("waiting", "x")
	time.Sleep(5 * time.Second)
}

// passesIn counts the expirer's passes during some time.
func (h holding) passesIn(d time.Duration) int {
	seen := map[time.Time]bool{}
	for range d / pollPeriod {
		time.Sleep(pollPeriod)
		seen[h.engine.Probe().Glance(nil).NextPass] = true
	}
	return len(seen) - 1
}

func TestManyWaitingReadersAreVisitedRarelyAndStillExpire(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "2s"})
		w := h.create(protocol.WebhookSpec{Topics: []string{"a"}})
		h.pause(w.ID)
		h.pauseMany()
		if got := h.passesIn(5 * time.Second); got > 10 {
			t.Errorf("got %d passes in 5 s, want at most 10", got)
		}
		h.publishMany("a", 10)
		time.Sleep(2*time.Second + maxLull)
		wantStrings(t, "dead letters", h.dead(w.ID), numbers(0, 9))
	})
}

func TestAReplayBesideManyWaitingReadersLosesNoEvent(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "2s"})
		w := h.create(protocol.WebhookSpec{Topics: []string{"a"}})
		h.pauseMany()
		h.publishMany("a", 10)
		time.Sleep(300 * time.Millisecond)
		h.network.serve("a.example", down)
		h.replay(w.ID, "earliest")
		if got := h.passesIn(time.Second); got < 7 {
			t.Errorf("got %d passes in a second of the replay, want one every %v", got, expiryPeriod)
		}
		time.Sleep(600 * time.Millisecond)
		wantStrings(t, "dead letters before the expiry", h.dead(w.ID), numbers(0, 9))
	})
}
