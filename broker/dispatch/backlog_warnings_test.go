package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func (h holding) wantWarning(part string) {
	h.t.Helper()
	time.Sleep(2 * time.Second)
	got := h.Dispatcher.BacklogWarnings()
	if len(got) != min(1, len(part)) || !strings.Contains(strings.Join(got, ""), part) {
		h.t.Errorf("got the warnings %q, want only %q", got, part)
	}
}

func TestHealthWarnsNearAWebhooksBoundAndForAnHourAfterALoss(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxBytes: 100_000, WhenFull: protocol.WhenFullReject})
		h.network.serve("a.example", always(200))
		h.network.serve("healthy.example", always(200))
		h.create(protocol.WebhookSpec{URL: "https://healthy.example/"})
		id := h.create(protocol.WebhookSpec{}).ID
		fill := func(events int) {
			h.pause(id)
			for range events {
				h.publish("a", strings.Repeat("x", 10_000))
				time.Sleep(time.Second)
			}
		}
		fill(7)
		h.wantWarning("")
		fill(1)
		h.wantWarning(id + ": the backlog of a is above three quarters")
		h.resume(id) // as advised
		h.wantWarning("")
		if got := len(h.network.bodies("a.example")); got != 8 {
			t.Errorf("got %d events, want all 8", got)
		}

		fill(12)
		h.resume(id)
		h.jumpTo(59 * time.Minute)
		h.wantWarning(id + ": retention removed unfinished events of a")
		h.jumpTo(time.Hour)
		h.wantWarning("")
	})
}
