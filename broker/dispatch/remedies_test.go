package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestTheRemediesForAWebhooksBacklogLoseNoEvent(t *testing.T) {
	const before, after = 80, 60 // together more than the bound
	for remedy, follow := range map[string]func(h holding, id string){
		"resume it":      func(h holding, id string) { h.resume(id) },
		"add disk space": func(h holding, _ string) { h.disk.free.Store(1000) },
		"raise its concurrency": func(h holding, id string) {
			if _, err := h.Patch(ctx, id, protocol.WebhookPatch{Concurrency: new(32)}); err != nil {
				h.t.Fatal(err)
			}
			h.resume(id)
		},
		"repair its endpoint": func(h holding, id string) {
			h.network.serve("a.example", always(500))
			h.resume(id)
			time.Sleep(5 * time.Second)
			h.network.serve("a.example", always(200))
		},
	} {
		t.Run(remedy, func(t *testing.T) {
			testHolding(t, func(t *testing.T, h holding) {
				h.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100, WhenFull: protocol.WhenFullReject})
				h.network.serve("a.example", always(200))
				id := h.create(protocol.WebhookSpec{}).ID
				h.pause(id)
				h.disk.free.Store(199)
				time.Sleep(time.Second)
				h.publishMany("a", before)
				time.Sleep(5 * time.Second)
				if got := h.Dispatcher.BacklogWarnings(); len(got) != 2 || !strings.Contains(got[0], remedy) {
					t.Errorf("got the warnings %q, want that remedy", got)
				}
				follow(h, id)
				time.Sleep(2 * time.Minute)
				h.publishMany("a", after)
				time.Sleep(5 * time.Second)
				h.resume(id)
				time.Sleep(5 * time.Second)
				if s := h.Stats(); s.Delivered != before+after || s.Gaps != 0 {
					t.Errorf("got %d deliveries and %d gaps, want %d and none", s.Delivered, s.Gaps, before+after)
				}
			})
		})
	}
}
