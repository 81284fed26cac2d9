package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

func TestPuttingBackTheReportedPolicyRemovesNothing(t *testing.T) {
	const many, reject = retention.DefaultEvents + 100, protocol.WhenFullReject
	for name, c := range map[string]struct {
		events, bytes int
		age           time.Duration
		stored, want  protocol.Policy // want omits the defaults
	}{
		"a small backlog":          {events: 5},
		"a long one":               {events: many},
		"a large one under reject": {events: 270, bytes: 250 << 10, stored: protocol.Policy{WhenFull: reject}, want: protocol.Policy{WhenFull: reject, MaxBytes: 1 << 30}},
		"an old one":               {events: 5, age: 2 * day, want: protocol.Policy{MaxAge: "336h0m0s"}},
		"a long one under drop":    {events: many, stored: protocol.Policy{WhenFull: protocol.WhenFullDrop}, want: protocol.Policy{WhenFull: protocol.WhenFullDrop, MaxEvents: retention.UnlimitedCount}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.bytes > 0 && testing.Short() {
				t.Skip("stores more than 64 MiB")
			}
			testHolding(t, func(t *testing.T, h holding) {
				c.stored.Pattern, c.want.Pattern = "a", "a"
				h.setPolicy(c.stored)
				h.network.serve("a.example", always(200))
				id := h.create(protocol.WebhookSpec{Topics: []string{"a"}}).ID
				if h.pause(id); c.bytes == 0 {
					h.publishMany("a", c.events)
				}
				for i := 0; c.bytes > 0 && i < c.events; i++ {
					h.publish("a", strings.Repeat("1", c.bytes))
				}
				h.jumpTo(c.age)
				info, err := h.broker.Topic(ctx, "a")
				if want := retention.Decide("a", []protocol.Policy{c.want}).InForce(); err != nil || *info.Policy != want {
					t.Fatalf("got %+v, %v, want %+v", info.Policy, err, want)
				}
				h.setPolicy(*info.Policy)
				h.jumpTo(c.age + time.Minute)
				h.wantRetained("a", uint64(c.events))
				h.wantRetained(deadTopic+id, 0)
			})
		})
	}
}
