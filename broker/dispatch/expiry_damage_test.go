package dispatch

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// damage changes the stored event that has a payload.
func (h holding) damage(payload string) {
	path := h.broker.Partition(0).SegmentPath(segment.Name(1))
	content, err := os.ReadFile(path)
	at := bytes.Index(content, []byte(payload))
	if err != nil || at < 0 {
		h.t.Fatalf("the segment lacks %q: %v", payload, err)
	}
	content[at] ^= 1
	if err := os.WriteFile(path, content, 0o600); err != nil {
		h.t.Fatal(err)
	}
}

func TestAnEventBeyondRepairBecomesAGapAtItsAge(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testHolding(t, func(t *testing.T, h holding) {
			h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "1h"})
			id := h.create(protocol.WebhookSpec{Ordering: ordering}).ID
			h.pause(id)
			h.publish("a", "first")
			h.publish("a", "second")
			h.publish("a", strings.Repeat("x", 100<<10)) // so that the segment is written
			h.jumpTo(time.Minute)
			h.damage("second")
			h.jumpTo(2 * time.Hour)
			h.wantRetained("a", 3)
			h.jumpTo(3 * time.Hour)
			h.wantRetained("a", 0)
			h.wantRetained(deadTopic+id, 2)
			h.wantLag(id, 0)
			if gaps := h.Stats().Gaps; gaps != 1 {
				t.Errorf("%s: got %d gaps, want 1", ordering, gaps)
			}
		})
	}
}
